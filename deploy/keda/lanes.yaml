# Scales the Deployment billing, whose consumers are the group billing with lanes. See docs/guides/lag.md.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: billing
spec:
  scaleTargetRef:
    name: billing
  minReplicaCount: 1
  maxReplicaCount: 8 # may exceed the partitions: up to 32 members share one
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          stabilizationWindowSeconds: 120 # each change is a rebalance
  triggers:
    - type: metrics-api
      metadata:
        url: http://coordinatord.coordinatord.svc:9191/v1/groups/billing/lag?topic=orders&per_consumer=1000
        valueLocation: wanted_consumers # one for each 1000 unprocessed records, as far as more consumers help
        targetValue: "1"
        authMode: bearer
      authenticationRef: {name: coordinatord-lag}
