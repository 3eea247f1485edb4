image: ""
imagePullSecrets: []
kafkaBrokers: []
replicas: 3
dataDaemons: {}
rackLabel: ""
brokerPorts: 32
clients:
  tlsSecret: ""
  advertiseTemplate: ""
  proxyProtocolFrom: []
peer:
  tlsSecret: ""
  insecure: false
http:
  tokenSecret: ""
  tlsSecret: ""
settings: {}
secrets: []
service:
  type: ClusterIP
  annotations: {}
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: []
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  serverName: ""
advertiseDomain: ""
clusterDomain: cluster.local
networkPolicy:
  enabled: true
  from: []
storage:
  size: 10Gi
  className: ""
resources:
  requests: {cpu: 500m, memory: 1Gi}
terminationGracePeriodSeconds: 30
podAnnotations: {}
podLabels: {}
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
extraEnv: []
extraVolumeMounts: []
extraVolumes: []
extraContainers: []
initContainers: []
