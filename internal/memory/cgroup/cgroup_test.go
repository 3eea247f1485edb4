package cgroup

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimit(t *testing.T) {
	const (
		v2     = "1 0 0:1 / /cg rw shared:9 - cgroup2 cgroup2 rw\n"
		v1     = "2 0 0:2 / /cg/memory rw - cgroup cgroup rw,memory\n"
		docker = "2 0 0:2 /docker/a /cg/memory rw - cgroup cgroup rw,memory\n"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		groups, mounts string
		files          files
		want           int64
	}{
		"no cgroups":        {},
		"v2 in a namespace": {"0::/", v2, files{"memory.max": "100\n", "memory.high": "max\n"}, 100},
		"v2 without limit":  {"0::/", v2, files{"memory.max": "max\n"}, 0},
		"v2 of an ancestor": {"0::/a/b", v2, files{"a/memory.max": "50", "a/b/memory.max": "100", "c/memory.max": "1"}, 50},
		"v2 throttled":      {"0::/a", v2, files{"a/memory.max": "100", "a/memory.high": "80"}, 80},
		"v1 beside v2":      {"5:cpu:/c\n4:memory:/a\n0::/", v2 + v1, files{"memory/a/memory.limit_in_bytes": "70", "memory/c/memory.limit_in_bytes": "1"}, 70},
		"v1 without limit":  {"4:memory:/", v1, files{"memory/memory.limit_in_bytes": "9223372036854771712"}, 0},
		"v1 in Docker":      {"4:memory:/docker/a", docker, files{"memory/memory.limit_in_bytes": "60"}, 60},
		"v1 of another":     {"4:memory:/docker/ab", docker, files{"memory/memory.limit_in_bytes": "60"}, 0},
		"malformed":         {"x\n0::/", "y\n" + v2, files{"memory.max": "-1"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			root["cg/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		require.Equal(t, c.want, MemoryLimit(root), name)
	}
}
