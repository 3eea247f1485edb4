// Package behind has only a test. It follows docs/guides/behind.md beside a real Kafka, and runs the commands as they are printed there.
package behind
