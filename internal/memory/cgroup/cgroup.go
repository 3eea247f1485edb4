// Package cgroup reads the memory limit of the process's container, from version 1 or 2 of Linux's control groups.
package cgroup

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unlimited is below the number by which version 1 says that there is no limit.
const unlimited = 1 << 60

// MemoryLimit returns the lowest limit of the process's cgroup and its visible ancestors, in bytes; 0 if there is none, or none can be
// read. root is the root of the file system.
func MemoryLimit(root fs.FS) int64 {
	var limits []int64
	for line := range strings.Lines(read(root, "/proc/self/cgroup")) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); { // hierarchy, controllers, path
		case len(fields) < 3:
		case fields[1] == "":
			limits = append(limits, limitsOf(root, "cgroup2", fields[2], "memory.max", "memory.high")...)
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			limits = append(limits, limitsOf(root, "cgroup", fields[2], "memory.limit_in_bytes")...)
		}
	}
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// limitsOf returns the limits in the files of a cgroup and its ancestors, under each mount of a type.
func limitsOf(root fs.FS, mountType, group string, files ...string) (limits []int64) {
	for line := range strings.Lines(read(root, "/proc/self/mountinfo")) {
		fields := strings.Fields(line)
		if len(fields) < 5 || !strings.Contains(line, " - "+mountType+" ") {
			continue
		}
		mounted, at := fields[3], fields[4] // a container may see only its own part of the hierarchy
		below, ok := strings.CutPrefix(group+"/", strings.TrimSuffix(mounted, "/")+"/")
		if !ok {
			continue
		}
		for step := range strings.SplitSeq("/"+below, "/") {
			at = path.Join(at, step)
			for _, file := range files {
				if n, err := strconv.ParseInt(read(root, path.Join(at, file)), 10, 64); err == nil && n > 0 && n < unlimited {
					limits = append(limits, n)
				}
			}
		}
	}
	return limits
}

func read(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, strings.TrimPrefix(name, "/")) // a missing file sets no limit
	return strings.TrimSpace(string(b))
}
