package main

import (
	"slices"
	"strings"
	"unsafe"
)

// secretFlags are the settings whose values are secrets themselves, not files that hold them.
var secretFlags = []string{"kafka-sasl-password", "kafka-sasl-oauth-token"}

// takeArguments returns a copy of the command line and overwrites the secrets in args, which must be os.Args: ps and
// /debug/pprof/cmdline would show them. curl and mysql do the same.
func takeArguments(args []string) []string {
	own := make([]string, len(args))
	for i, arg := range args {
		own[i] = strings.Clone(arg)
	}
	for i, arg := range own {
		name, value, given := strings.Cut(arg, "=")
		switch flag, long := strings.CutPrefix(name, "--"); {
		case !long || !slices.Contains(secretFlags, flag):
		case given:
			overwrite(args[i][len(arg)-len(value):])
		case i+1 < len(args):
			overwrite(args[i+1])
		}
	}
	return own
}

// overwrite changes a string in place. The memory of os.Args is writable.
func overwrite(s string) {
	for i := range unsafe.Slice(unsafe.StringData(s), len(s)) {
		unsafe.Slice(unsafe.StringData(s), len(s))[i] = 'x'
	}
}
