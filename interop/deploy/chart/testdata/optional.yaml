replicas: 5
imagePullSecrets: [{name: registry}]
peer: {insecure: true}
secrets: [kafka.login]
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}}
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
