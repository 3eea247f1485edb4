// Package linear has only tests. They record what clients commit and fetch under each fault of test/lab, and check that the
// history is linearizable.
package linear
