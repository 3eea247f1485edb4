// Package topologies takes Kafka Streams applications through a scaling and their next release, beside a real Kafka:
// generated ones (`make interop SUITE=topologies`), written ones (`make interop SUITE=streams-apps`),
// and one of Spring Cloud Stream (`make interop SUITE=spring-streams`).
package topologies
