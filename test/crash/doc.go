// Package crash has only tests. They inject the faults of test/lab under commit load and require that no acknowledged commit is
// lost. With the tag durability they also count, with strace, that each commit of a serial client is synced.
package crash
