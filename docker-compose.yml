# Three daemons beside an Apache Kafka of three brokers, and Prometheus.
#
#   docker compose up --build --wait
#   kcat -b localhost:9192,localhost:9292,localhost:9392 -L
#
# The web page is at http://localhost:9191.
# This Kafka has no logins, so all ports are published on loopback only. For clients on other machines, set ADVERTISE_HOST to the name by
# which they reach this one, and PUBLISH_ADDRESS to its address.
# Whoever reaches port 9190 of a daemon can read and change all groups, and port 9191 shows them. The two variables that end in _INSECURE
# say that the network of these containers is enough. Across machines take TLS and a token instead: docs/reference/security.md.

x-kafka: &kafka
  image: apache/kafka:4.4.0
  restart: unless-stopped
  healthcheck:
    test: ["CMD", "/opt/kafka/bin/kafka-broker-api-versions.sh", "--bootstrap-server", "localhost:9092"]
    interval: 10s
    timeout: 10s
    start_period: 60s

x-kafka-environment: &kafka-environment
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 3
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 2

x-coordinatord: &coordinatord
  build: .
  image: coordinatord
  restart: unless-stopped
  stop_grace_period: 20s
  depends_on: [kafka-1, kafka-2, kafka-3]

x-coordinatord-environment: &coordinatord-environment
  COORDINATORD_CLUSTER: 1@coordinatord-1:9190,2@coordinatord-2:9190,3@coordinatord-3:9190
  COORDINATORD_RAFT_LISTEN: :9190
  COORDINATORD_PEER_INSECURE: "true"
  COORDINATORD_HTTP: :9191
  COORDINATORD_HTTP_INSECURE: "true"
  COORDINATORD_KAFKA_BROKERS: kafka-1:9092,kafka-2:9092,kafka-3:9092
  COORDINATORD_FIRST_BROKER_ID: 1
  COORDINATORD_ADVERTISE_HOST: ${ADVERTISE_HOST:-localhost}
  COORDINATORD_LOG_FORMAT: json

services:
  kafka-1:
    <<: *kafka
    environment:
      <<: *kafka-environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092
    volumes: [kafka-1:/var/lib/kafka/data]

  kafka-2:
    <<: *kafka
    environment:
      <<: *kafka-environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092
    volumes: [kafka-2:/var/lib/kafka/data]

  kafka-3:
    <<: *kafka
    environment:
      <<: *kafka-environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092
    volumes: [kafka-3:/var/lib/kafka/data]

  # Clients are told the ports at which the daemons listen, so these are the same inside and outside.
  coordinatord-1:
    <<: *coordinatord
    environment:
      <<: *coordinatord-environment
      COORDINATORD_NODE_ID: 1
      COORDINATORD_LISTEN: :9192
      COORDINATORD_BROKER_PORTS: 9193-9195
    ports: ["${PUBLISH_ADDRESS:-127.0.0.1}:9192-9195:9192-9195", "127.0.0.1:9191:9191"]
    volumes: [coordinatord-1:/var/lib/coordinatord]

  coordinatord-2:
    <<: *coordinatord
    environment:
      <<: *coordinatord-environment
      COORDINATORD_NODE_ID: 2
      COORDINATORD_LISTEN: :9292
      COORDINATORD_BROKER_PORTS: 9293-9295
    ports: ["${PUBLISH_ADDRESS:-127.0.0.1}:9292-9295:9292-9295"]
    volumes: [coordinatord-2:/var/lib/coordinatord]

  coordinatord-3:
    <<: *coordinatord
    environment:
      <<: *coordinatord-environment
      COORDINATORD_NODE_ID: 3
      COORDINATORD_LISTEN: :9392
      COORDINATORD_BROKER_PORTS: 9393-9395
    ports: ["${PUBLISH_ADDRESS:-127.0.0.1}:9392-9395:9392-9395"]
    volumes: [coordinatord-3:/var/lib/coordinatord]

  prometheus:
    image: prom/prometheus:v3.16.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

volumes:
  kafka-1:
  kafka-2:
  kafka-3:
  coordinatord-1:
  coordinatord-2:
  coordinatord-3:
  prometheus:
