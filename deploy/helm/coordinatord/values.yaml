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
# Its values must be those of the brokers' broker.rack, which may be zone ids instead. Otherwise the daemons log a warning.
rackLabel: ""

# Number of broker ports, from 9193. A broker gets the port 9193 + (its id modulo this number).
brokerPorts: 32

clients:
  # Secret with tls.crt and tls.key, for TLS on the client ports. The daemons need it if they reach Kafka with TLS.
  tlsSecret: ""
  # Accept clients without the TLS, or the certificate, that the daemons need for Kafka, because something else provides it, such as a mesh.
  insecure: false
  # One port for all brokers, such as "b{broker}.n{node}.kafka.example.com:443". It needs TLS. Each daemon's Service then has only that port.
  advertiseTemplate: ""
  # Networks of load balancers that send the PROXY protocol. No client may connect from them directly.
  proxyProtocolFrom: []
  # For a Kafka with only mutual TLS: Secrets with the clients' key pairs, each as NAME.crt and NAME.key, such as those of Strimzi's users.
  # They become the directory of the setting kafka-tls-client-pairs. A change of this list restarts the daemons; one within a Secret does not.
  keyPairSecrets: []

# The port between the daemons needs one of these.
peer:
  # Secret with tls.crt, tls.key and ca.crt.
  tlsSecret: ""
  # No TLS: only the chart's NetworkPolicy protects the port, if the network plugin enforces it.
  insecure: false

http:
  # Secret with the key "token". Empty: the chart makes NAME-http-token. Name your own where manifests are rendered without access to the
  # cluster, as by `helm template` or Argo CD: each rendering would make a new token.
  tokenSecret: ""
  # Another such Secret, whose token opens only the lag of groups, for autoscalers. Empty: the chart makes NAME-lag-token.
  lagTokenSecret: ""
  # Make no token: anyone who reaches the port can read all groups, and test whether a key is in a topic.
  insecure: false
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
  # Empty: Local, or Cluster with clients.proxyProtocolFrom, which must then list the nodes too.
  externalTrafficPolicy: ""
  loadBalancerSourceRanges: []

# For the Prometheus Operator. It uses the token for HTTP, and the ca.crt of http.tlsSecret.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  # The label job. Empty: coordinatord/NAMESPACE/RELEASE. The alerts match coordinatord and coordinatord/ANYTHING.
  job: ""
  # A name in the certificate of http.tlsSecret. Empty: that of the bootstrap Service.
  serverName: ""

keda:
  # Namespaces with applications that KEDA scales on lag. Each gets the TriggerAuthentication NAME-lag, and a copy of the chart's token for
  # lag. With http.lagTokenSecret, each needs a Secret of that name from you.
  namespaces: []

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
# Adds a memory limit to resources that request memory and have none: twice the request, and at least 1Gi plus four times the settings
# view-cache-bytes and client-buffer-bytes. It does not apply if extraEnv has one of these or GOMEMLIMIT.
autoMemoryLimit: true

# Keep this above the setting stop-timeout.
terminationGracePeriodSeconds: 30

podAnnotations: {}
podLabels: {}
# Empty: runAsUser, runAsGroup and fsGroup are 65532. Any other value replaces all three; the daemon needs an fsGroup to read its Secrets.
# On OpenShift, which assigns them, use {runAsNonRoot: true}.
podSecurityContext: {}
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
