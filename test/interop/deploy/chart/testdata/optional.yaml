replicas: 5
imagePullSecrets: [{name: registry}]
peer: {insecure: true}
secrets: [kafka.login]
service:
  type: LoadBalancer
  annotations: {example.com/hostname: "{pod}.example.com,*.n{node}.example.com"}
  loadBalancerSourceRanges: [192.0.2.0/24]
clients: {keyPairSecrets: [alice, team.b], tlsSecret: certificate, advertiseTemplate: "b{broker}.n{node}.example.com:443", proxyProtocolFrom: [192.0.2.0/24, "2001:db8::1"]}
podLabels: {team: payments, app.kubernetes.io/name: ignored}
podSecurityContext: {runAsNonRoot: true}
serviceAccountName: streaming
priorityClassName: system-cluster-critical
extraEnv: [{name: GOMEMLIMIT, value: 900MiB}]
extraVolumes: [{name: token, emptyDir: {}}]
extraVolumeMounts: [{name: token, mountPath: /run/token}]
initContainers:
  - {name: first-token, image: registry.example.com/token, securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}
extraContainers:
  - {name: renew-token, image: registry.example.com/token, securityContext: *restricted}
advertiseDomain: example.com
networkPolicy: {from: [{ipBlock: {cidr: 192.0.2.0/24}}]}
storage: {className: fast, size: 1Gi}
podAnnotations: {prometheus.io/scrape: "true"}
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: topology.kubernetes.io/zone
        labelSelector: {matchLabels: {app.kubernetes.io/name: coordinatord}}
rackLabel: topology.kubernetes.io/zone
dataDaemons:
  twelve-chars: {replicas: 1, firstNodeID: 99999, nodeSelector: {pool: data}, resources: {requests: {cpu: "4"}}}
  none: {replicas: 0, firstNodeID: 10}
