// Package service runs one daemon's part in views.
//
// It owns the replica of the registry of views, and sends changes to the leader. It extends a view when its topic gains partitions,
// replicates the summaries of the logs behind views (ADR 29), and tells operators which views are stopped, and why.
package service
