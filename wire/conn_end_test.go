package wire

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestNilAnswerClosesTheConnectionInItsTurn(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		r := newRig(t, Config{})
		r.write(heartbeat(1), heartbeat(2), heartbeat(3))
		h1, h2, h3 := r.take(), r.take(), r.take()
		h2.Reply(nil)
		answer(h3)
		r.silence()
		answer(h1)
		r.expect(1)
		r.eof()
		require.ErrorIs(t, r.ended(), errNoResponse)
	})
}

func TestAnswerWithAnOverlongStringClosesTheConnectionInItsTurn(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		r := newRig(t, Config{})
		r.write(heartbeat(1), heartbeat(2))
		h1, h2 := r.take(), r.take()
		h2.Reply(&kmsg.JoinGroupResponse{MemberID: strings.Repeat("m", 1<<15)})
		answer(h1)
		r.expect(1)
		r.eof()
		require.ErrorIs(t, r.ended(), errFieldTooLong)
	})
}

func TestAnswerAfterTheConnectionHasEnded(t *testing.T) {
	r := newRig(t, Config{DrainTimeout: time.Millisecond})
	r.write(heartbeat(1))
	h := r.take()
	r.nc.Close()
	require.ErrorIs(t, r.ended(), errDrain)
	answer(h) // goes nowhere and harms nobody
}

// TestAnswersWhileTheConnectionEnds: the coordinator does not know that a client has gone, and answers what it still has
// while the connection clears its queue.
func TestAnswersWhileTheConnectionEnds(t *testing.T) {
	r := newRig(t, Config{DrainTimeout: time.Millisecond})
	const n = 100 // more than a ring keeps once it is empty
	var reqs []*Request
	for i := range int32(n) {
		r.write(heartbeat(i))
		reqs = append(reqs, r.take())
	}
	var answers sync.WaitGroup
	answers.Go(func() {
		<-r.up.closed
		for _, req := range reqs {
			answer(req)
		}
	})
	require.NoError(t, r.nc.Close())
	require.ErrorIs(t, r.ended(), errDrain)
	answers.Wait()
}

func TestHalfClosedClientGetsItsAnswers(t *testing.T) {
	r := newRig(t, Config{})
	r.write(heartbeat(1), metadata(2))
	h := r.take()
	require.NoError(t, r.nc.(*net.TCPConn).CloseWrite())
	answer(h)
	r.expect(1)
	r.up.release <- struct{}{}
	r.expect(2)
	r.eof()
	require.NoError(t, r.ended())
}

// TestEndRightBehindRequests: what a client sends with its last words reaches the broker, an answer or none.
func TestEndRightBehindRequests(t *testing.T) {
	client, server := tcpPair(t)
	last := append(metadata(1), produce(2, 0)...)
	_, err := client.Write(last)
	require.NoError(t, err)
	require.NoError(t, client.(*net.TCPConn).CloseWrite())
	cfg := Config{}.Defaults()
	r := newRigOn(t, &cfg, newFakeUp(), client, server) // all of it is there when the reader begins
	r.up.release <- struct{}{}
	r.expect(1)
	r.eof()
	require.NoError(t, r.ended())
	r.up.expectFlushed(t, last)
}

func TestDrainAnswersWhatWasAsked(t *testing.T) {
	r := newRig(t, Config{})
	r.write(heartbeat(1))
	h := r.take()
	r.conn.Drain()
	answer(h)
	r.expect(1)
	r.eof()
	require.NoError(t, r.ended())
}

// TestLeaveWaitsForSilence: a connection that is to end does so when no answer is owed and no request has begun, not before.
func TestLeaveWaitsForSilence(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		r := newRig(t, Config{})
		r.write(heartbeat(1))
		answer(r.take())
		r.expect(1)
		r.conn.Leave()
		r.eof()
		require.NoError(t, r.ended())

		r = newRig(t, Config{})
		r.write(heartbeat(1))
		first := r.take()
		r.conn.Leave()
		r.write(heartbeat(2)) // asked while an answer is owed: it is answered as well
		second := r.take()
		answer(first)
		r.expect(1)
		r.silence()
		third := heartbeat(3)
		r.write(third[:7])
		answer(second)
		r.expect(2)
		r.silence()
		r.write(third[7:])
		answer(r.take())
		r.expect(3)
		r.eof()
		require.NoError(t, r.ended())

		r = newRig(t, Config{})
		r.conn.Leave()
		r.eof()
		require.NoError(t, r.ended())
	})
}

func TestDrainOfAnIdleConnection(t *testing.T) {
	r := newRig(t, Config{})
	r.conn.Drain()
	r.eof()
	require.NoError(t, r.ended())
}

// leaver is a Local that tells when its client has left.
type leaver struct {
	localChan
	left chan struct{}
}

func (l leaver) Left() { close(l.left) }

// TestLeaver: the end of the client's half is told while an answer is still due; a drain is no such end.
func TestLeaver(t *testing.T) {
	for _, drains := range []bool{false, true} {
		client, server := tcpPair(t)
		cfg := Config{}.Defaults()
		l := leaver{make(localChan, 1), make(chan struct{})}
		c := newTestConn(&cfg, server, 3, newFakeUp(), l)
		end := make(chan error, 1)
		go func() { end <- c.Run() }()
		_, err := client.Write(join(1))
		require.NoError(t, err)
		req := <-l.localChan
		if drains {
			c.Drain()
			answer(req)
			require.NoError(t, <-end)
			select {
			case <-l.left:
				t.Fatal("the client has not left")
			default:
			}
			continue
		}
		require.NoError(t, client.(*net.TCPConn).CloseWrite())
		<-l.left
		answer(req)
		require.NoError(t, <-end)
	}
}
