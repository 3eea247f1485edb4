# Every key is a flag of `coordinatord serve`: see man coordinatord-serve.

# Required.
#kafka-brokers: [kafka-1.example.com:9092, kafka-2.example.com:9092]

# For clients on other machines, listen on ":9192" and advertise a name at which they reach this machine.
listen: 127.0.0.1:9192
advertise-host: 127.0.0.1

# For a cluster, set these before the first start. Give keys the owner root:coordinatord and the mode 0640.
#node-id: 1
#cluster: [1@c1.example.com:9190, 2@c2.example.com:9190, 3@c3.example.com:9190]
#raft-listen: :9190
#peer-tls-cert: /etc/coordinatord/node.pem
#peer-tls-key: /etc/coordinatord/node.key
#peer-tls-ca: /etc/coordinatord/ca.pem
