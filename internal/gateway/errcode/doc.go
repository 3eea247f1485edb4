// Package errcode has the error codes of Kafka that the gateway sends and compares, as constants.
package errcode
