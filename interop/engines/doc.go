// Package engines runs Flink, Spark, Kafka Connect, Spring Kafka, Quix Streams, a schema registry client and MirrorMaker 2 on views and
// lanes of a real Apache Kafka. Each row counts lost, repeated and reordered records; docs/integrations.md has the recipes that they follow.
package engines
