// Package share tests share groups (KIP-932) through three daemons beside a real Kafka of three brokers: make interop SUITE=share.
package share
