package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// clocksTag is the build tag of daemons whose system clock can jump, as a fault; it needs the tag faults. Everything is compiled
// again for it.
const clocksTag = "clocks"

// Jumps of the system clock are tried without touching it: these daemons get a package time whose wall clock, and only that,
// is ahead by a variable. raftstore sets it.
const (
	asRead  = "sec, nsec, mono := runtimeNow()\n"
	jumping = asRead + "\tsec += ahead.Load()\n"
	ahead   = `package time

import (
	"sync/atomic"
	_ "unsafe" // for go:linkname
)

//go:linkname ahead
var ahead atomic.Int64 // seconds
`
)

// jumpingClock writes the changed files to dir and returns the file that has the compiler use them (go help build, -overlay).
func jumpingClock(ctx context.Context, dir string) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("find the sources of Go: %w", err)
	}
	pkg := filepath.Join(string(bytes.TrimSpace(root)), "src", "time")
	source, err := os.ReadFile(filepath.Join(pkg, "time.go"))
	if err != nil {
		return "", err
	}
	changed := bytes.Replace(source, []byte(asRead), []byte(jumping), 1)
	if len(changed) == len(source) {
		return "", errors.New("time.Now of this release of Go reads the clock in another way")
	}
	replace := map[string]string{}
	for name, text := range map[string][]byte{"time.go": changed, "ahead.go": []byte(ahead)} {
		file := filepath.Join(dir, "clock-"+name)
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(pkg, name)] = file
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "clock.json")
	return file, os.WriteFile(file, overlay, 0o644)
}
