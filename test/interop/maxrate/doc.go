// Package maxrate tests lanes enable --max-rate with real clients, beside a real Kafka and three daemons.
package maxrate
