// Package lag tests the daemon's lag in records and seconds, and autoscaling by it, with real consumers on a real Apache Kafka.
package lag
