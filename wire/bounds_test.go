package wire

import (
	"bytes"
	"encoding/binary"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/memory"
)

func TestIdleConnectionIsClosed(t *testing.T) {
	r := newRig(t, Config{IdleTimeout: 30 * time.Millisecond})
	r.eof()
	require.NoError(t, r.ended())
}

// TestParkedConnectionIsNotIdle: a join may wait for longer than a connection may be idle.
func TestParkedConnectionIsNotIdle(t *testing.T) {
	bubble(t, func(t testing.TB) {
		r := newRig(t, Config{IdleTimeout: time.Minute})
		r.write(join(1))
		j := r.take()
		time.Sleep(time.Hour)
		r.silence()
		answer(j)
		r.expect(1)
	})
}

func TestSlowLoris(t *testing.T) {
	for name, piece := range map[string][]byte{
		"in the length": heartbeat(1)[:3],
		"in the header": heartbeat(1)[:11],
		"in the body":   heartbeat(1)[:20],
		"passed":        metadata(1)[:20],
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Config{ProgressTimeout: 50 * time.Millisecond})
			r.write(piece)
			r.eof()
			require.Error(t, r.ended())
		})
	}
	t.Run("a byte now and then", func(t *testing.T) {
		r := newRig(t, Config{ProgressTimeout: 100 * time.Millisecond})
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		frame := make([]byte, 4+50_000) // of key 0, version 0: Produce
		binary.BigEndian.PutUint32(frame, 50_000)
		for i := range frame {
			if _, err := r.nc.Write(frame[i : i+1]); err != nil {
				break
			}
			select {
			case err := <-r.end:
				require.ErrorContains(t, err, "stopped in the middle")
				return
			case <-tick.C:
			}
		}
		require.ErrorContains(t, r.ended(), "stopped in the middle")
	})
}

// TestClientThatNeverReads: it is cut off, and until then bounded memory waits for it.
func TestClientThatNeverReads(t *testing.T) {
	r := newRig(t, Config{ProgressTimeout: 200 * time.Millisecond, MaxInFlight: 16})
	require.NoError(t, r.nc.(*net.TCPConn).SetReadBuffer(4<<10))
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			if _, err := r.nc.Write(heartbeat(1)); err != nil {
				return
			}
		}
	}()
	text := string(make([]byte, 30_000))
	most := 0
	for {
		select {
		case req := <-r.local:
			resp := kmsg.NewPtrJoinGroupResponse()
			resp.LeaderID = text
			most = max(most, len(r.local))
			req.Reply(resp)
			continue
		case err := <-r.end:
			require.Error(t, err)
		case <-time.After(patience):
			t.Fatal("the connection goes on")
		}
		break
	}
	require.LessOrEqual(t, most, 16)
	<-done
}

func TestHeldBytesAreBounded(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		r := newRig(t, Config{MaxHeldBytes: 4096})
		big := kmsg.NewPtrOffsetCommitRequest()
		big.Version, big.Group = 8, string(bytes.Repeat([]byte{'g'}, 3000))
		r.write(request(1, big), request(2, big))
		first := r.take()
		r.idle()
		answer(first)
		answer(r.take())
		r.expect(1, 2)
		big.Group = string(bytes.Repeat([]byte{'g'}, 5000))
		r.write(request(3, big))
		r.eof()
		require.ErrorContains(t, r.ended(), "in-memory limit of 4096")
	})
}

// TestPipelinedBytesAreBounded: a client that sends many large commits at once does not put all of them before the others'.
func TestPipelinedBytesAreBounded(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		r := newRig(t, Config{})
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version, commit.Group = 8, string(bytes.Repeat([]byte{'g'}, 30_000))
		r.write(request(1, commit), request(2, commit), request(3, commit), heartbeat(4))
		first, second := r.take(), r.take()
		r.idle()
		answer(first)
		answer(r.take())
		answer(second)
		answer(r.take())
		r.expect(1, 2, 3, 4)
	})
}

// TestLargeRequestsShareTheirRoom: what many small elements may take when decoded is bounded for all connections together.
func TestLargeRequestsShareTheirRoom(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		cfg := Config{MaxHeldBytes: 150_000, MaxLargeBytes: 150_000, ProgressTimeout: patience}.Defaults()
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version, commit.Group = 8, "g"
		for range 33_000 { // the shortest topics there are: three bytes each, and many times that when decoded
			commit.Topics = append(commit.Topics, kmsg.NewOffsetCommitRequestTopic())
		}
		frame := request(1, commit)
		require.Greater(t, len(frame), 75_000)
		a, b := newRigAt(t, &cfg, newFakeUp()), newRigAt(t, &cfg, newFakeUp())
		a.write(frame)
		first := a.take()
		b.write(frame)
		b.idle()
		answer(first)
		a.expect(1)
		second := b.take()
		b.conn.Close()
		b.ended()
		a.write(frame) // what a lost connection held is free again
		answer(a.take())
		a.expect(1)
		answer(second)
	})
}

// largeCommit returns the frame of a commit of about so many bytes.
func largeCommit(size int) []byte {
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group = 8, "g"
	filler := make([]byte, size)
	for i := range filler {
		filler[i] = byte(i % 251)
	}
	commit.UnknownTags.Set(99, filler)
	return request(1, commit)
}

// Clients that send large requests and not their ends neither fill the memory nor delay others, also if no file can be written.
func TestUnfinishedRequestsDelayNobody(t *testing.T) {
	for name, files := range map[string]memory.Config{
		"with files":    {SpillDir: t.TempDir()},
		"too few files": {SpillDir: t.TempDir(), MaxFiles: 1},
		"a full disk":   {SpillDir: t.TempDir(), Bytes: 100_000},
		"no directory":  {SpillDir: filepath.Join(t.TempDir(), "missing")},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t testing.TB) {
				const limit = 12 << 20
				budget := memory.NewBudget(files)
				cfg := Config{MaxUnfinishedBytes: limit, Budget: budget, ProgressTimeout: patience}.Defaults()
				frame := largeCommit(1_500_000)
				served, resume := make(chan *Request), make(chan struct{})
				for range 9 {
					r := newRigAt(t, &cfg, newFakeUp())
					go func() {
						r.nc.Write(frame[:len(frame)-1])
						<-resume
						r.nc.Write(frame[len(frame)-1:])
						served <- r.take()
					}()
					synctest.Wait()
				}
				require.LessOrEqual(t, budget.Stats().Held, int64(limit))
				other, began := newRigAt(t, &cfg, newFakeUp()), time.Now()
				other.write(largeCommit(150_000))
				answer(other.take())
				other.expect(1)
				require.Zero(t, time.Since(began))

				close(resume)
				for range 9 {
					req := <-served
					require.True(t, bytes.HasSuffix(frame, req.Body) && len(req.Body) > 1_500_000)
					answer(req)
				}
				synctest.Wait()
				require.Zero(t, budget.Stats().Held+budget.Stats().Spilled)
			})
		})
	}
}

func TestAnOrdinaryRequestPassesHugeOnes(t *testing.T) {
	bubble(t, func(t testing.TB) {
		cfg := Config{MaxLargeBytes: 8 << 20, ProgressTimeout: patience}.Defaults()
		a, b, c := newRigAt(t, &cfg, newFakeUp()), newRigAt(t, &cfg, newFakeUp()), newRigAt(t, &cfg, newFakeUp())
		a.write(largeCommit(5 << 20))
		first := a.take()
		b.write(largeCommit(5 << 20))
		b.idle()
		c.write(largeCommit(150_000))
		answer(c.take())
		answer(first)
		answer(b.take())
	})
}

func TestWaitForRoomEnds(t *testing.T) {
	bubble(t, func(t testing.TB) {
		cfg := Config{MaxHeldBytes: 150_000, MaxLargeBytes: 150_000, ProgressTimeout: 500 * time.Millisecond}.Defaults()
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version, commit.Group = 8, "g"
		commit.UnknownTags.Set(99, make([]byte, 90_000))
		a, b := newRigAt(t, &cfg, newFakeUp()), newRigAt(t, &cfg, newFakeUp())
		a.write(request(1, commit))
		a.take()
		b.write(request(1, commit))
		b.eof()
		require.ErrorContains(t, b.ended(), "memory budget")
	})
}
