// Package rollout moves running groups between a real Apache Kafka and the daemon by rolling deploys, and has the oracle judge the records
// that their pods have handled. Run it with make interop SUITE=rollout.
package rollout
