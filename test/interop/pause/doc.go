// Package pause pauses, resumes and resets running groups of real clients, through three daemons beside a real Kafka.
package pause
