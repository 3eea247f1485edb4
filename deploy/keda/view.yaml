# Scales the Deployment shipping, whose consumers are the group shipping on the view orders.x8. See docs/guides/lag.md.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: shipping
spec:
  scaleTargetRef:
    name: shipping
  minReplicaCount: 1
  maxReplicaCount: 8 # the partitions of the view; further members get no work
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          stabilizationWindowSeconds: 120 # each change is a rebalance
  triggers:
    - type: metrics-api
      metadata:
        url: http://coordinatord.coordinatord.svc:9191/v1/groups/shipping/lag?topic=orders.x8
        valueLocation: lag_records
        targetValue: "1000" # unprocessed records for each replica
        authMode: bearer
      authenticationRef: {name: coordinatord-lag}
