// Package report describes groups, keys, lag and the cluster to operators, for the HTTP API and the metrics. It combines what the loop
// and the services know, and owns the leader's periodic measurement of lag. Only the daemon imports it.
package report
