brokerPorts: 3
peer: {tlsSecret: certificate}
http: {tlsSecret: certificate, tokenSecret: token, lagTokenSecret: lag-token}
clients: {proxyProtocolFrom: [192.0.2.0/24, "2001:db8::1"]}
settings:
  # Helm reads numbers as floats, and must not write this one with an exponent.
  view-cache-bytes: 134217728
  group.initial.rebalance.delay.ms: 0
dataDaemons:
  a: {replicas: 1, firstNodeID: 100, rack: zone-a}
