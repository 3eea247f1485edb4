package seglog

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// content is what a log holds, by index.
type content map[uint64]string

func contentOf(t testing.TB, l *Log) content {
	c := content{}
	for i, last := l.Bounds(); i != 0 && i <= last; i++ {
		b, err := l.Read(i)
		require.NoError(t, err)
		c[i] = string(b)
	}
	return c
}

// small has segments of a few sectors, and leaves the real disk alone.
func small() Options {
	return Options{minSegment: 2 << 10, maxSegment: 8 << 10, inline: true, Sync: func(*os.File) error { return nil }}
}

func readFiles(t testing.TB, dir string) map[string][]byte {
	files := map[string][]byte{}
	paths, err := filepath.Glob(filepath.Join(dir, "*.log"))
	require.NoError(t, err)
	for _, path := range paths {
		files[filepath.Base(path)], err = os.ReadFile(path)
		require.NoError(t, err)
	}
	return files
}

func writeFiles(t testing.TB, dir string, files map[string][]byte) {
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Mkdir(dir, 0o750))
	for name, b := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
}

// disk remembers what was synced. Before each sync it loses power in a copy: each sector and each name that is not synced yet survives
// or not.
type disk struct {
	t          *testing.T
	rand       *rand.Rand
	dir, copy  string
	synced     map[string][]byte // by a segment's head, which stands for the inode
	names      map[string]string // synced names, and the heads that they lead to
	ignored    func(*os.File) bool
	old, next  content // the change under way may be lost, and nothing else
	torn       int
	violations []string
}

func (d *disk) sync(f *os.File) error {
	d.losePower()
	switch {
	case d.ignored != nil && d.ignored(f):
	case f.Name() == d.dir:
		clear(d.names)
		for name, b := range readFiles(d.t, d.dir) {
			d.names[name] = string(b[:headSize])
		}
	case strings.Contains(filepath.Base(f.Name()), ".log"):
		b, err := os.ReadFile(f.Name())
		require.NoError(d.t, err)
		d.synced[string(b[:headSize])] = b
	}
	return nil
}

func (d *disk) survivors() map[string][]byte {
	now, left := readFiles(d.t, d.dir), map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		if now[name] != nil || d.rand.IntN(2) == 0 {
			left[name] = d.synced[d.names[name]]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(now)) {
		head := string(now[name][:headSize])
		if d.names[name] != head && d.rand.IntN(2) == 0 {
			continue
		}
		b := bytes.Clone(d.synced[head])
		for at := 0; at < len(b); at += sector {
			if d.rand.IntN(3) > 0 {
				copy(b[at:min(at+sector, len(b))], now[name][at:])
			}
		}
		left[name] = b
	}
	return left
}

func (d *disk) losePower() {
	if d.old == nil {
		return
	}
	writeFiles(d.t, d.copy, d.survivors())
	l, err := Open(d.copy, small())
	if err != nil {
		d.violations = append(d.violations, err.Error())
		return
	}
	got := contentOf(d.t, l)
	if !maps.Equal(got, d.old) && !maps.Equal(got, d.next) {
		d.violations = append(d.violations, fmt.Sprintf("%d records instead of %d or %d", len(got), len(d.old), len(d.next)))
	}
	d.torn += min(l.Torn(), 1)
	_, last := l.Bounds()
	got[last+1] = "the log goes on"
	require.NoError(d.t, l.Append(last+1, [][]byte{[]byte(got[last+1])}))
	require.NoError(d.t, l.Close())
	l, err = Open(d.copy, small())
	require.NoError(d.t, err)
	require.Zero(d.t, l.Torn())
	require.Equal(d.t, got, contentOf(d.t, l))
	require.NoError(d.t, l.Close())
}

// change makes a random change to the log.
func (d *disk) change(l *Log) error {
	first, last := l.Bounds()
	if d.rand.IntN(4) == 0 {
		some := first + d.rand.Uint64N(last-first+1)
		cut := [][2]uint64{{first, some}, {some, last}, {first, last}}[d.rand.IntN(7)/3]
		maps.DeleteFunc(d.next, func(i uint64, _ string) bool { return cut[0] <= i && i <= cut[1] })
		return l.Delete(cut[0], cut[1])
	}
	if last == 0 {
		last = d.rand.Uint64N(100)
	}
	records := make([][]byte, 1+d.rand.IntN(3))
	for i := range records {
		fill := []byte{0, padding, byte(d.rand.Uint32())}[d.rand.IntN(3)]
		records[i] = bytes.Repeat([]byte{fill}, d.rand.IntN(1<<d.rand.IntN(15)))
		d.next[last+1+uint64(i)] = string(records[i])
	}
	return l.Append(last+1, records)
}

// play changes and reopens a log at random. The disk ignores the syncs that ignored selects.
func play(t *testing.T, steps int, ignored func(*os.File) bool) *disk {
	d := &disk{
		t: t, rand: rand.New(rand.NewPCG(1, 2)), dir: filepath.Join(t.TempDir(), "segments"), copy: t.TempDir(),
		synced: map[string][]byte{}, names: map[string]string{},
	}
	o := small()
	o.Sync = d.sync
	l, err := Open(d.dir, o)
	require.NoError(t, err)
	d.old, d.ignored = content{}, ignored
	for ; steps > 0 && d.violations == nil; steps-- {
		d.next = maps.Clone(d.old)
		require.NoError(t, d.change(l))
		d.old = d.next
		if d.rand.IntN(20) == 0 {
			require.NoError(t, l.Close())
			l, err = Open(d.dir, o)
			require.NoError(t, err)
		}
		require.Equal(t, d.old, contentOf(t, l))
	}
	require.NoError(t, l.Close())
	return d
}

func TestPowerLossAtEverySync(t *testing.T) {
	d := play(t, 500, nil)
	require.Empty(t, d.violations)
	require.Greater(t, d.torn, 50)
	require.Less(t, len(d.names), len(d.synced)/4, "unused segments are deleted")
}

func TestPlantedLackOfSyncsIsFound(t *testing.T) {
	for _, suffix := range []string{".log", ".log" + draft, "segments"} {
		d := play(t, 500, func(f *os.File) bool { return strings.HasSuffix(f.Name(), suffix) })
		require.NotEmpty(t, d.violations, "no sync of *%s", suffix)
	}
}
