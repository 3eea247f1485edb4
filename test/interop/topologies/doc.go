// Package topologies takes Kafka Streams applications through a scaling and their next release, beside a real Kafka:
// generated ones (`make interop SUITE=topologies`), written ones (`make interop SUITE=streams-apps`),
// one of Spring Cloud Stream (`make interop SUITE=spring-streams`), and Apache Kafka's examples (`make interop SUITE=streams-examples`).
package topologies
