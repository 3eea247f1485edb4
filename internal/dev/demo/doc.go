// Package demo shows key ranges at work in one process: a daemon, a fake Kafka, a topic of one partition with an uneven distribution
// of keys, and workers that share it. Then a key hangs, a worker is added, one is killed, and a plain consumer joins and leaves. At
// the end an oracle checks the trace of all handlers.
//
// [RunLanes] shows lanes on the same rig: plain consumers of one partition are added and removed.
package demo
