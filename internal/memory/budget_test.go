package memory

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

// withBudget runs a test on a budget of 4 MiB, which it must leave unused.
func withBudget(t *testing.T, test func(*testing.T, *Budget)) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(Config{Bytes: 4 * mib, SpillDir: t.TempDir()})
		test(t, b)
		s := b.Stats()
		require.Equal(t, [4]int64{}, [4]int64{s.Held, s.Spilled, int64(s.Waiting), b.active})
	})
}

// ask has a lease wait for a size in the background.
func ask(ctx context.Context, l *Lease, size int) *Lease {
	go l.Hold(ctx, size)
	synctest.Wait()
	return l
}

func noise(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestLeasesWaitInTurnAndALargeOnePassesAlone(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		first := ask(t.Context(), b.Lease(), mib)
		large := ask(t.Context(), b.Lease(), 10*mib)
		last := ask(t.Context(), b.Lease(), mib)
		require.Equal(t, []int{mib, 0, 0}, []int{first.Size(), large.Size(), last.Size()})
		require.True(t, b.Lease().TryHold(Small))
		first.Release()
		require.Equal(t, []int{10 * mib, 0}, []int{large.Size(), last.Size()})
		large.Release()
		require.Equal(t, mib, last.Size())
		last.Release()
	})
}

func TestAnUrgentLeaseOvertakesTheQueue(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		first, second := ask(t.Context(), b.Lease(), 4*mib), ask(t.Context(), b.Lease(), 4*mib)
		urgent := b.Lease()
		urgent.SetUrgent(true)
		require.Zero(t, ask(t.Context(), urgent, mib).Size(), "it keeps to the limit")
		first.Release()
		require.Equal(t, []int{mib, 0}, []int{urgent.Size(), second.Size()})
		urgent.Release()
		require.Equal(t, 4*mib, second.Size())
		second.Release()
	})
}

func TestLeasesThatAllGrowDoNotWaitForEachOther(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		x, y := ask(t.Context(), b.Lease(), 2*mib), ask(t.Context(), b.Lease(), 2*mib)
		ask(t.Context(), y, 3*mib)
		ask(t.Context(), x, 3*mib)
		require.Equal(t, []int{3 * mib, 2 * mib}, []int{x.Size(), y.Size()})
		x.Release()
		require.Equal(t, 3*mib, y.Size())
		y.Release()
	})
}

func TestACancelledWaitGivesUpItsTurn(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		defer ask(t.Context(), b.Lease(), 2*mib).Release()
		ctx, cancel := context.WithCancel(t.Context())
		ask(ctx, b.Lease(), 3*mib)
		last := ask(t.Context(), b.Lease(), mib)
		cancel()
		synctest.Wait()
		require.Equal(t, mib, last.Size())
		last.Release()
	})
}

func TestRequestsDisplaceHalfAtMost(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		b.Charge(100 * mib)
		for range 3 {
			defer ask(t.Context(), b.Lease(), mib).Release()
		}
		require.Equal(t, 1, b.Stats().Waiting)
		b.Charge(-100 * mib)
		require.Zero(t, b.Stats().Waiting)
	})
}

func TestAnUnreadResponseGivesWay(t *testing.T) {
	for name, breakDisk := range map[string]func(*Budget){
		"by a spill":        nil,
		"with no directory": func(b *Budget) { b.cfg.SpillDir = filepath.Join(b.cfg.SpillDir, "missing") },
		"with a full disk":  func(b *Budget) { b.cfg.DiskReserve = 1 << 60 },
		"with full files":   func(b *Budget) { b.cfg.Bytes = Small },
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, func(t *testing.T, b *Budget) {
				dir := b.cfg.SpillDir
				if breakDisk != nil {
					breakDisk(b)
				}
				data := noise(4 * mib)
				out := ask(t.Context(), b.Lease(), len(data)).Send([][]byte{data[:10], nil, data[10:]}, func() { clear(data) })
				defer out.Close()
				var got bytes.Buffer
				io.CopyN(&got, out, 1000)
				time.Sleep(time.Minute)
				require.Zero(t, b.Stats().Spills, "nobody waits")

				next := b.Lease()
				require.NoError(t, next.Hold(t.Context(), mib))
				next.Release()
				require.Equal(t, breakDisk == nil, b.Stats().Held == 0)
				require.Equal(t, breakDisk == nil, b.Stats().SpillErrors == 0)
				files, _ := os.ReadDir(dir)
				require.Empty(t, files)
				io.Copy(&got, out)
				require.Zero(t, bytes.Compare(noise(4*mib), got.Bytes()))
			})
		})
	}
}

// Senders and receivers pause at random, and some leave in the middle.
func TestSlowPeersKeepTheLimitAndTheirBytes(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		data := noise(2 * mib)
		var all sync.WaitGroup
		for i := range 40 {
			all.Go(func() {
				random := rand.New(rand.NewPCG(1, uint64(i)))
				pause := func() {
					assert.LessOrEqual(t, b.Stats().Held, b.cfg.Bytes)
					time.Sleep(time.Duration(random.IntN(3)) * patience)
				}
				want, l := data[i:mib+random.IntN(mib)], b.Lease()
				defer l.Release()
				got, err := l.Receive(t.Context(), len(want), func(n int) ([]byte, error) {
					pause()
					if i%5 == 0 && n < len(want) {
						return nil, io.EOF
					}
					return want[len(want)-n:][:min(n, mib/2)], nil
				})
				if i%5 == 0 {
					assert.ErrorIs(t, err, io.ErrUnexpectedEOF)
					return
				}
				out := l.Send([][]byte{got}, nil)
				defer out.Close()
				pause()
				if i%5 > 1 {
					sent, _ := io.ReadAll(out)
					assert.Zero(t, bytes.Compare(want, sent))
				}
			})
		}
		all.Wait()
		require.Positive(t, b.Stats().Spills)
	})
}

// Each consumer takes its share, and leaves it unread for a long poll. They arrive faster than patience lets them pass one by one.
func TestAFullDiskNeitherQueuesSlowConsumersNorBreaksTheLimit(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		b.cfg.DiskReserve = 1 << 60
		share := b.Share()
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() {
				l, size, began := b.Lease(), 2*b.Share(), time.Now() // the cache's part and the broker's
				if err := l.Hold(t.Context(), size); err != nil {
					t.Error(err)
					return
				}
				defer l.Send([][]byte{make([]byte, size)}, nil).Close()
				assert.Less(t, time.Since(began), 10*patience)
				assert.Less(t, b.Stats().Held, 2*b.cfg.Bytes)
				time.Sleep(100 * patience)
			})
			time.Sleep(patience / 4)
		}
		all.Wait()
		require.Equal(t, share, b.Share())
	})
}
