replicas: 1
brokerPorts: 3
peer: {insecure: true}
