// Package order tests the orders of lanes with real clients beside a real Kafka: make interop SUITE=order.
package order
