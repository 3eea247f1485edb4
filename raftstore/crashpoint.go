package raftstore

// crashHook is set by the tests that end the process between two steps.
var crashHook func(point string)

func crashpoint(point string) {
	if crashHook != nil {
		crashHook(point)
	}
}
