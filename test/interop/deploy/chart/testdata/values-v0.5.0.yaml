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
  keyPairSecrets: []
peer:
  tlsSecret: ""
  insecure: false
http:
  tokenSecret: ""
  lagTokenSecret: ""
  tlsSecret: ""
settings: {}
secrets: []
service:
  type: ClusterIP
  annotations: {}
  externalTrafficPolicy: ""
  loadBalancerSourceRanges: []
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  job: ""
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
autoMemoryLimit: true
terminationGracePeriodSeconds: 30
podAnnotations: {}
podLabels: {}
podSecurityContext: {}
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
