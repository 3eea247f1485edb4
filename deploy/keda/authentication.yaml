# Gives the ScaledObjects of one namespace the token of --http-lag-token-file. See docs/guides/lag.md.
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: coordinatord-lag
spec:
  secretTargetRef:
    - {parameter: token, name: coordinatord-lag, key: token}
