// Package engines runs stream processors, Kafka Connect and consumer frameworks on views and lanes of a real Apache Kafka. Each row
// counts lost, repeated and reordered records; docs/reference/clients.md#integrations has the recipes that they follow.
package engines
