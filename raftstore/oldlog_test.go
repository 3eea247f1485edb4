package raftstore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/coordinatord/coordinatord/test/golden"
)

// walCases were written by raft-wal itself, with appends of five entries and segments of 8 KiB. Each is a shard's directory.
const walCases = "../testdata/wal.zip"

func oldStores(t *testing.T, f func(t *testing.T, store string)) {
	for _, store := range []string{storeBolt, storeWAL} {
		t.Run(store, func(t *testing.T) { f(t, store) })
	}
}

// writeBolt makes a file with one bucket of keys and values.
func writeBolt(t testing.TB, path, bucket string, pairs ...[]byte) {
	t.Helper()
	db, err := openBolt(path, smallBolt(), []byte(bucket))
	require.NoError(t, err)
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		for pair := range slices.Chunk(pairs, 2) {
			require.NoError(t, tx.Bucket([]byte(bucket)).Put(pair[0], pair[1]))
		}
		return nil
	}))
	require.NoError(t, db.Close())
}

// walBytes returns a segment with one append for each batch, and the offset at which each ends.
func walBytes(batches ...[]*raft.Log) (data []byte, ends []int) {
	le := binary.LittleEndian
	data = le.AppendUint64(nil, 0x58eb6b0d)
	data = le.AppendUint64(le.AppendUint64(le.AppendUint64(data, batches[0][0].Index), 0), 1)
	from := 0
	for _, batch := range batches {
		for _, e := range batch {
			b := binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(nil, e.Index), e.Term), uint64(e.Type))
			b = append(binary.AppendUvarint(b, uint64(len(e.Data))), e.Data...)
			b = append(binary.AppendUvarint(b, uint64(len(e.Extensions))), e.Extensions...)
			b, _ = e.AppendedAt.AppendBinary(b)
			data = append(le.AppendUint32(le.AppendUint32(data, walEntry), uint32(len(b))), b...)
			data = append(data, make([]byte, -len(data)&7)...)
		}
		data = le.AppendUint32(le.AppendUint32(data, walCommit), crc32.Checksum(data[from:], castagnoli))
		from = len(data)
		ends = append(ends, from)
	}
	return append(data, make([]byte, 1024)...), ends
}

// writeOldLog writes entries as an earlier release would have.
func writeOldLog(t testing.TB, shard, store string, all []*raft.Log) {
	t.Helper()
	path := logPath(shard, store)
	if store == storeBolt {
		var pairs [][]byte
		for _, e := range all {
			pairs = append(pairs, binary.BigEndian.AppendUint64(nil, e.Index), appendEntry(nil, e))
		}
		writeBolt(t, path, "log", pairs...)
		return
	}
	require.NoError(t, os.Mkdir(path, 0o750))
	first := all[0].Index
	meta, err := json.Marshal(walMeta{NextSegmentID: 1, Segments: []walSegment{{BaseIndex: first, MinIndex: first}}})
	require.NoError(t, err)
	writeBolt(t, filepath.Join(path, walMetaFile), "wal-meta", []byte("m"), meta)
	data, _ := walBytes(slices.Collect(slices.Chunk(all, 3))...)
	require.NoError(t, os.WriteFile(filepath.Join(path, fmt.Sprintf(walName, first, 0)), data, 0o640))
}

// age moves the log of a stopped node from segments to an old store.
func age(t *testing.T, dir, store string) {
	t.Helper()
	writeOldLog(t, shardDir(dir, 0), store, logOf(t, dir))
	id, err := readIdentity(dir)
	require.NoError(t, err)
	d := directory{path: dir, id: id}
	require.NoError(t, d.change(func(id *Identity) { id.LogStore, id.Format = store, 1 }))
	require.NoError(t, os.RemoveAll(logPath(shardDir(dir, 0), storeSegments)))
}

// logOf returns the entries of the log that a directory's "meta" names.
func logOf(t *testing.T, dir string) []*raft.Log {
	t.Helper()
	id, err := readIdentity(dir)
	require.NoError(t, err)
	all, err := drain((&Reader{id: id, dir: shardDir(dir, 0)}).openLog())
	require.NoError(t, err)
	return all
}

func drain(log closableLog, err error) (all []*raft.Log, _ error) {
	if err != nil {
		return nil, err
	}
	defer log.Close()
	err = eachEntry(log, 0, func(e *raft.Log) error {
		all = append(all, e)
		return nil
	})
	return all, err
}

func requireSameEntries(t *testing.T, want, got []*raft.Log) {
	t.Helper()
	require.Len(t, got, len(want))
	for i, w := range want {
		require.True(t, w.Index == got[i].Index && bytes.Equal(appendEntry(nil, w), appendEntry(nil, got[i])), "entry %d", w.Index)
	}
}

func TestWALOfTheLibraryIsRead(t *testing.T) {
	t.Parallel()
	dir := golden.Unpack(t, walCases)
	bothEnds := slices.Concat(entries(43, 82, 200), entries(83, 92, 50))
	for name, want := range map[string][]*raft.Log{
		"rotated":                 entries(1, 90, 200),
		"truncated":               bothEnds,
		"truncated-without-index": bothEnds, // raft-wal v0.4.0, in our v0.1.0, sealed such a segment only in the list
		"half-sealed":             entries(1, 50, 200),
		"last-file-not-created":   entries(1, 47, 200),
		"emptied":                 nil,
		"begun-again":             entries(501, 510, 200),
	} {
		t.Run(name, func(t *testing.T) {
			got, err := drain(openOldLog(filepath.Join(dir, name), storeWAL))
			require.NoError(t, err)
			requireSameEntries(t, want, got)
		})
	}
}

func TestWALRefusesLostFiles(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(t *testing.T, meta string, segments []string){
		"a sealed segment is gone": func(t *testing.T, _ string, segments []string) { require.NoError(t, os.Remove(segments[1])) },
		"a sealed segment is cut":  func(t *testing.T, _ string, segments []string) { require.NoError(t, os.Truncate(segments[0], 7000)) },
		"the list is gone":         func(t *testing.T, meta string, _ []string) { require.NoError(t, os.Remove(meta)) },
		"the list is empty":        func(t *testing.T, meta string, _ []string) { require.NoError(t, os.Truncate(meta, 0)) },
		"the list has no pages":    func(t *testing.T, meta string, _ []string) { change(t, meta, zeroPages) },
		"bbolt falls back on the list before": func(t *testing.T, meta string, _ []string) {
			change(t, meta, func(b []byte) []byte {
				const page, txid = 4096, 64
				if binary.LittleEndian.Uint64(b[page+txid:]) > binary.LittleEndian.Uint64(b[txid:]) {
					return flip(b, page+txid)
				}
				return flip(b, txid)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			shard := filepath.Join(golden.Unpack(t, walCases), "rotated")
			segments, err := filepath.Glob(filepath.Join(shard, "wal", "*.wal"))
			require.NoError(t, err)
			harm(t, filepath.Join(shard, "wal", walMetaFile), segments)
			_, err = drain(openOldLog(shard, storeWAL))
			require.ErrorIs(t, err, ErrDamaged)
		})
	}
}

// No changed bit shortens the log, wherever it is: the library took most of these for the log's end, or did not notice them.
func TestWALRefusesEveryChangedByte(t *testing.T) {
	t.Parallel()
	data, ends := walBytes(entries(1, 3, 300), entries(4, 4, 10), entries(5, 7, 300))
	last := walSegment{BaseIndex: 1, MinIndex: 1}
	for at := range ends[2] {
		for _, bit := range []byte{0x01, 0x02, 0x80} {
			data[at] ^= bit
			_, err := last.entries(data)
			require.Error(t, err, "byte %d, bit %#x", at, bit)
			data[at] ^= bit
		}
	}
	for at := 0; at+walSector <= ends[1]; at += walSector {
		_, err := last.entries(slices.Concat(data[:at], make([]byte, walSector), data[at+walSector:]))
		require.Error(t, err, "a blank sector at %d, before a whole append", at)
	}
	_, err := (&walSegment{BaseIndex: 1, MinIndex: 2}).entries(nil)
	require.Error(t, err, "a truncation has kept entries of a file that is gone")
}

// A crash leaves any of the last append's sectors unwritten. The library then wrote over that append without erasing it.
func TestWALDropsATornAppend(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	last := walSegment{BaseIndex: 1, MinIndex: 1}
	count := func(data []byte) int {
		spans, err := last.entries(data)
		require.NoError(t, err)
		return len(spans)
	}
	for _, before := range [][][]*raft.Log{nil, {entries(1, 4, 100)}} {
		whole := 4 * len(before)
		next := uint64(whole + 1)
		data, ends := walBytes(append(before, entries(next, next+5, 700))...)
		ends = append([]int{0}, ends...)
		from, to := ends[len(ends)-2], ends[len(ends)-1]
		require.Equal(t, whole+6, count(data))
		for range 200 {
			torn := bytes.Clone(data)
			for range 1 + random.IntN(4) {
				at := (from + random.IntN(to-from)) / walSector * walSector
				clear(torn[max(at, from) : at+walSector])
			}
			require.Equal(t, whole, count(torn))
		}
		shorter, shorterEnds := walBytes(append(before, entries(next, next, 20))...)
		for at := from/walSector*walSector + walSector; at < to; at += walSector {
			torn := bytes.Clone(data)
			clear(torn[at:])
			require.Equal(t, whole, count(torn))
			copy(torn, shorter[:shorterEnds[len(before)]])
			require.Equal(t, whole+1, count(torn))
		}
	}
}

func TestBoltLogRefusesDamage(t *testing.T) {
	t.Parallel()
	key := func(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }
	entry := appendEntry(nil, entries(1, 1, 50)[0])
	for name, pairs := range map[string][][]byte{
		"a changed entry": {key(1), entry, key(2), flipMiddle(entry), key(3), entry},
		"a gap":           {key(1), entry, key(3), entry},
		"no index":        {key(1), entry, []byte("key"), entry},
		"index 0":         {key(0), entry, key(1), entry},
	} {
		shard := t.TempDir()
		writeBolt(t, logPath(shard, storeBolt), "log", pairs...)
		_, err := drain(openOldLog(shard, storeBolt))
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

// FuzzWAL changes a segment's bytes. The reader must not panic, and what it returns is a prefix of what was written, unless the change
// has put whole appends of its own there.
func FuzzWAL(f *testing.F) {
	data, ends := walBytes(entries(1, 3, 300), entries(4, 4, 10), entries(5, 7, 300))
	f.Add(data, uint(0), uint8(0))
	f.Add([]byte{walCommit, 0, 0, 0}, uint(ends[0]), uint8(2))
	f.Add(make([]byte, walSector), uint(ends[1]), uint8(0))
	f.Add(data[walHead+walFrameHead:][:324], uint(ends[2]), uint8(7))
	f.Fuzz(func(t *testing.T, patch []byte, at uint, skip uint8) {
		_ = decodeWALEntry(1, patch, new(raft.Log))
		s := walSegment{BaseIndex: 1, MinIndex: 1 + uint64(skip)}
		_, _ = s.entries(patch)

		changed := bytes.Clone(data)
		at %= uint(len(data))
		copy(changed[at:], patch)
		s.MinIndex = 1
		spans, err := s.entries(changed)
		if err != nil {
			return
		}
		if int(at)+len(patch) <= ends[1] || int(at) >= ends[2] {
			require.GreaterOrEqual(t, len(spans), 7, "the last append is whole, so nothing may be dropped")
		}
		for _, span := range spans[:min(len(spans), 7)] {
			require.Equal(t, data[span.offset:][:span.length], changed[span.offset:][:span.length])
		}
	})
}
