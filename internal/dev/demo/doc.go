// Package demo shows key ranges at work in one process: a daemon, an in-process stand-in for Kafka, a topic of one partition
// with an uneven distribution of keys, workers that share it, and what can go wrong: a key that hangs, a worker that is
// added, one that is killed, a plain consumer that comes and goes. An oracle judges the trace of all handlers at the end.
package demo
