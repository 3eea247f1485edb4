package view

import "errors"

// Errors of a change of the views. Any other one says that it is not known whether the change was made; who asks for the same again
// finds out.
var (
	ErrExists   = errors.New("a view of this name exists already")
	ErrUnknown  = errors.New("there is no view of this name")
	ErrInvalid  = errors.New("there can be no such view")
	ErrFull     = errors.New("the view has no room for the new partitions of its topic")
	ErrRead     = errors.New("the view is being read")
	ErrBehind   = errors.New("not every daemon of the cluster knows views yet")
	ErrNoLeader = errors.New("no daemon leads the cluster at the moment")
)
