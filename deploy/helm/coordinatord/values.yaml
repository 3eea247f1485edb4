# Required: an image built from the repository's Dockerfile, with its tag or digest.
image: ""
imagePullSecrets: []

# Required: host:port of Kafka's brokers.
kafkaBrokers: []

# Number of voters: 1, 3, 5 or 7. A later change also needs `coordinatord cluster add` or `remove`.
replicas: 3

# Groups of daemons without a vote, which add capacity for clients' traffic. Each is a StatefulSet. For example:
#   a:                  # at most 12 characters
#     replicas: 2       # before you lower it, run `coordinatord cluster remove`
#     firstNodeID: 100  # node ids count up from here; at least 10, and apart from those of other groups
#     rack: zone-a      # optional, as are the next two
#     nodeSelector: {topology.kubernetes.io/zone: zone-a}
#     resources: {requests: {cpu: "4", memory: 1Gi}}
dataDaemons: {}

# A label of the pods whose value is a daemon's rack, such as topology.kubernetes.io/zone where Kubernetes copies that from the node.
rackLabel: ""

# Number of broker ports, from 9193. A broker gets the port 9193 + (its id modulo this number).
brokerPorts: 32

clients:
  # Secret with tls.crt and tls.key, for TLS on the client ports.
  tlsSecret: ""
  # One port for all brokers, such as "b{broker}.n{node}.kafka.example.com:443". It needs TLS. Each daemon's Service then has only that port.
  advertiseTemplate: ""
  # Networks of load balancers that send the PROXY protocol. No client may connect from them directly.
  proxyProtocolFrom: []

# The port between the daemons needs one of these.
peer:
  # Secret with tls.crt, tls.key and ca.crt.
  tlsSecret: ""
  # No TLS: only the chart's NetworkPolicy protects the port, if the network plugin enforces it.
  insecure: false

http:
  # Secret with the key "token".
  tokenSecret: ""
  # Secret with tls.crt and tls.key.
  tlsSecret: ""

# Further flags of `coordinatord serve`, such as {log-level: debug}. They are stored in a ConfigMap: put passwords into `secrets`.
settings: {}

# Names of further Secrets, each mounted at /etc/coordinatord/secrets/NAME, for settings that name a file.
secrets: []

# The Services of the single daemons.
service:
  type: ClusterIP
  # {pod} and {node} in a value become the daemon's pod name and node id.
  annotations: {}
  # These two apply to the type LoadBalancer. Cluster can replace the clients' addresses, by which lanes recognise members.
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: []

# For the Prometheus Operator. It uses the token and the ca.crt of the Secrets under `http`.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  # A name in the certificate of http.tlsSecret. Empty: that of the bootstrap Service.
  serverName: ""

# Each daemon advertises POD.DOMAIN to clients. Empty: the name of its Service within the cluster.
advertiseDomain: ""
clusterDomain: cluster.local

# Only the daemons may reach the peer port.
networkPolicy:
  enabled: true
  # Who may reach the client ports and HTTP, as in an ingress rule. Empty: anyone.
  from: []

storage:
  size: 10Gi
  # Empty: the default class. The disk's sync latency determines the commit latency.
  className: ""

# Allow twice the setting view-cache-bytes (256 MiB) for the cache alone.
resources:
  requests: {cpu: 500m, memory: 1Gi}

# Keep this above the setting stop-timeout.
terminationGracePeriodSeconds: 30

podAnnotations: {}
podLabels: {}
# An existing account. Its API token is not mounted.
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Empty: prefer a different machine for each daemon.
affinity: {}
# A constraint without a labelSelector applies to the pods of each StatefulSet.
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}

# Added to the daemon's container.
extraEnv: []
extraVolumeMounts: []
# Added to the pod, for example to renew the file of kafka-sasl-oauth-token-file.
extraVolumes: []
extraContainers: []
initContainers: []
