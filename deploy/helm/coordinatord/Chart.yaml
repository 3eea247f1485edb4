apiVersion: v2
name: coordinatord
description: A consumer-group coordinator beside an unmodified Apache Kafka
type: application
version: 0.1.0
# Node ids are the pods' ordinals, and begin at 1. A start ordinal is stable since Kubernetes 1.31.
kubeVersion: ">=1.31.0-0"
