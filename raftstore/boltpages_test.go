package raftstore

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

// smallBolt makes files no larger than need be.
func smallBolt() *bbolt.Options {
	opts := boltOptions()
	opts.InitialMmapSize = 0
	return opts
}

// variedBolt makes a database with branches, long values, free pages, a bucket that is in its parent's page and one in it.
func variedBolt(t *testing.T, path string) {
	t.Helper()
	db, err := openBolt(path, smallBolt(), []byte("large"), []byte("small"), []byte("none"))
	require.NoError(t, err)
	key := func(i int) []byte { return fmt.Appendf(nil, "key-%0*d", 10+i%40, i*7919%3000) }
	for round := range 3 {
		require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
			b := tx.Bucket([]byte("large"))
			for i := round * 200; i < round*200+200; i++ {
				size := 20
				if i%100 == 0 {
					size = 10_000
				}
				require.NoError(t, b.Put(key(i), make([]byte, size)))
			}
			for i := round * 100; i < round*100+60; i++ {
				require.NoError(t, b.Delete(key(i)))
			}
			_, err := tx.Bucket([]byte("small")).CreateBucketIfNotExists([]byte("inner"))
			require.NoError(t, err)
			return tx.Bucket([]byte("small")).Put([]byte("a"), []byte("b"))
		}))
	}
	require.NoError(t, db.Close())
}

// TestWhatIsWrongIsFoundBeforeBoltDoes: what passes the check is opened by bbolt without a panic, which may come in a goroutine
// that nobody can guard: then this test ends with it.
func TestWhatIsWrongIsFoundBeforeBoltDoes(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "db")
	variedBolt(t, path)
	require.NoError(t, checkBolt(path))
	good, err := os.ReadFile(path)
	require.NoError(t, err)

	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer file.Close()
	write := func(at int, b byte) {
		_, err := file.WriteAt([]byte{b}, int64(at))
		require.NoError(t, err)
	}
	var flipped []int
	random := rand.New(rand.NewPCG(1, 2))
	page := os.Getpagesize()
	refused := 0
	const tries = 1500
	for try := range tries {
		for _, at := range flipped {
			write(at, good[at])
		}
		flipped = flipped[:0]
		for range 1 + random.IntN(3) {
			at := random.IntN(len(good))
			if try%2 == 0 { // the heads and the first elements are what matters
				at = at/page*page + random.IntN(200)
			}
			write(at, good[at]^byte(1+random.IntN(255)))
			flipped = append(flipped, at)
		}
		if checkBolt(path) != nil {
			refused++
			continue
		}
		db, err := guardFaults(func() (*bbolt.DB, error) { return bbolt.Open(path, 0o600, smallBolt()) })
		require.NoError(t, err, "try %d", try)
		require.NoError(t, db.Close())
	}
	t.Logf("%d bytes; %d of %d damaged files were refused", len(good), refused, tries)
	require.Greater(t, refused, tries/10)
	require.Less(t, refused, tries*9/10)
}
