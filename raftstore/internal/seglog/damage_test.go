package seglog

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// threeSegments returns a closed log that has frames in three segments, and no spare.
func threeSegments(t *testing.T) (*Log, content) {
	l, err := Open(filepath.Join(t.TempDir(), "segments"), small())
	require.NoError(t, err)
	for i := range uint64(11) {
		require.NoError(t, l.Append(i+1, [][]byte{bytes.Repeat([]byte{byte(i + 1)}, 700)}))
	}
	want := contentOf(t, l)
	require.NoError(t, l.Close())
	require.Len(t, readFiles(t, l.dir), 3)
	return l, want
}

func TestAFlippedBitIsNeverTakenForATornWrite(t *testing.T) {
	l, _ := threeSegments(t)
	for name, b := range readFiles(t, l.dir) {
		f, err := os.OpenFile(filepath.Join(l.dir, name), os.O_WRONLY, 0)
		require.NoError(t, err)
		for at := 0; at < len(bytes.TrimRight(b, "\x00")); at += 3 {
			require.NoError(t, l.options.writeSynced(f, []byte{b[at] ^ 1<<(at%8)}, at))
			_, err = Open(l.dir, small())
			require.ErrorIs(t, err, ErrDamaged, "%s at %d", name, at)
			require.ErrorContains(t, err, name)
			require.NoError(t, l.options.writeSynced(f, b[at:at+1], at))
		}
		require.NoError(t, f.Close())
	}
}

func TestDamageIsNamedAndLeftAlone(t *testing.T) {
	l, _ := threeSegments(t)
	whole := readFiles(t, l.dir)
	for name := range whole {
		for what, harm := range map[string]func(files map[string][]byte){
			"missing":      func(files map[string][]byte) { delete(files, name) },
			"empty":        func(files map[string][]byte) { files[name] = []byte{} },
			"cut":          func(files map[string][]byte) { files[name] = files[name][:sector] },
			"blank sector": func(files map[string][]byte) { clear(files[name][sector : 2*sector]) },
			"blank head":   func(files map[string][]byte) { clear(files[name][headSize:sector]) },
		} {
			files := maps.Clone(whole)
			files[name] = bytes.Clone(files[name])
			harm(files)
			writeFiles(t, l.dir, files)
			_, err := Open(l.dir, small())
			require.ErrorIs(t, err, ErrDamaged, "%s: %s", name, what)
			require.ErrorContains(t, err, name, what)
			require.Equal(t, files, readFiles(t, l.dir))
		}
	}
	clear(whole[filepath.Base(segmentPath("", 2))][sector:])
	for _, files := range []map[string][]byte{whole, nil} {
		writeFiles(t, l.dir, files)
		_, err := Open(l.dir, small())
		require.ErrorIs(t, err, ErrDamaged)
	}
}

// A blank sector may hide the heads of all later frames. What is left still shows that more than one write is missing.
func TestBlanksThatNoTornWriteLeaves(t *testing.T) {
	for _, blanked := range [][2]int{{sector, 2 * sector}, {672, 672 + headSize}} {
		l, err := Open(filepath.Join(t.TempDir(), "segments"), small())
		require.NoError(t, err)
		for i := range uint64(2) { // frames at 32 and 672
			require.NoError(t, l.Append(i+1, [][]byte{bytes.Repeat([]byte{1}, 600)}))
		}
		require.NoError(t, l.Close())
		files := readFiles(t, l.dir)
		clear(files[segmentPath("", 1)][blanked[0]:blanked[1]])
		writeFiles(t, l.dir, files)
		_, err = Open(l.dir, small())
		require.ErrorIs(t, err, ErrDamaged, blanked)
	}
}

// The caller may yet find that the dropped frame was needed.
func TestATornFrameStaysUntilTheFirstChange(t *testing.T) {
	l, want := threeSegments(t)
	files := readFiles(t, l.dir)
	clear(files[filepath.Base(segmentPath("", 3))][(l.offset-1)/sector*sector:])
	writeFiles(t, l.dir, files)
	r, err := Open(l.dir, small())
	require.NoError(t, err)
	delete(want, 11)
	require.Equal(t, want, contentOf(t, r))
	require.Positive(t, r.Torn())
	require.NoError(t, r.Close())
	require.Equal(t, files, readFiles(t, l.dir))
}

func TestAChangeIsOneSyncAndAFailedOneIsTheLast(t *testing.T) {
	var fail error
	syncs := 0
	l, err := Open(filepath.Join(t.TempDir(), "segments"), Options{Sync: func(*os.File) error { syncs++; return fail }})
	require.NoError(t, err)
	defer l.Close()
	syncs = 0
	require.NoError(t, l.Append(1, [][]byte{{1}, {2}, {3}}))
	require.Error(t, l.Delete(2, 2))
	require.NoError(t, l.Delete(3, 3))
	require.Equal(t, 2, syncs)
	for _, fail = range []error{unix.EIO, nil} {
		require.ErrorIs(t, l.Append(3, [][]byte{{4}}), unix.EIO)
	}
	require.Equal(t, content{1: "\x01", 2: "\x02"}, contentOf(t, l))
}

func FuzzFrame(f *testing.F) {
	f.Add((&frame{kind: kindChange, first: 1, base: 2, records: [][]byte{{1, 2}, {}}}).encode(nil, 0, 0))
	f.Add((&frame{kind: kindSeal}).encode(nil, 0, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if b = bytes.Clone(b); len(b) >= headSize {
			putSums(b, 0, 0) // or nothing would get past the checksums
		}
		got, err := decodeFrame(b, 0, 0)
		if err != nil {
			return
		}
		again, err := decodeFrame(got.encode(nil, 0, 0), 0, 0)
		require.NoError(t, err)
		require.Equal(t, got, again)
		(&index{start: 1, locations: make([]location, 3)}).apply(&got, nil, 0)
	})
}
