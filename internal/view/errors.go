package view

import "errors"

// Errors of a change of the views. After any other error the outcome is unknown; repeating the request is safe.
var (
	ErrExists   = errors.New("a view of this name exists already")
	ErrUnknown  = errors.New("there is no view of this name")
	ErrInvalid  = errors.New("invalid view")
	ErrFull     = errors.New("the view has no room for the new partitions of its topic")
	ErrRead     = errors.New("the view is being read")
	ErrNoLeader = errors.New("the cluster has no leader")
)
