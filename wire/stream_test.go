package wire

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestLargeFramesGoFromSocketToSocket, with what is around them in its order.
func TestLargeFramesGoFromSocketToSocket(t *testing.T) {
	from, in := tcpPair(t)
	to, out := tcpPair(t)
	all := random(3 << 20)
	go func() {
		_, _ = from.Write(all)
		_ = from.(*net.TCPConn).CloseWrite()
	}()
	got := make(chan []byte, 1)
	go func() {
		b, _ := io.ReadAll(to)
		got <- b
	}()
	r, w := NewReader(in, nil), NewWriter(out, patience)
	r.SetTimeout(patience)
	head, err := r.ReadFull(nil, 100)
	require.NoError(t, err)
	require.NoError(t, w.Write(head))
	require.NoError(t, w.Stream(r, len(all)-200))
	tail, err := r.ReadFull(nil, 100)
	require.NoError(t, err)
	require.NoError(t, w.Write(tail))
	require.NoError(t, w.Flush())
	require.Equal(t, uint64(len(all)), r.Total())
	require.Equal(t, uint64(len(all)), w.Total())

	// The source has ended, which is no fault of the other side.
	err = w.Stream(r, spliceMin)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	source := (*errSource)(nil)
	require.ErrorAs(t, err, &source)
	require.NoError(t, out.Close())
	require.True(t, bytes.Equal(all, <-got))
}

// TestLargeFrameThatStops: neither a source that says nothing more nor a peer that takes nothing holds the other side for ever.
func TestLargeFrameThatStops(t *testing.T) {
	t.Run("at the source", func(t *testing.T) {
		from, in := tcpPair(t)
		_, out := tcpPair(t)
		_, err := from.Write(random(1000))
		require.NoError(t, err)
		r, w := NewReader(in, nil), NewWriter(out, patience)
		r.SetTimeout(100 * time.Millisecond)
		var ne net.Error
		err = w.Stream(r, 1<<20)
		require.True(t, errors.As(err, &ne) && ne.Timeout(), "%v", err)
	})
	t.Run("at the peer", func(t *testing.T) {
		from, in := tcpPair(t)
		_, out := tcpPair(t)
		go func() { _, _ = from.Write(make([]byte, 64<<20)) }()
		r, w := NewReader(in, nil), NewWriter(out, 100*time.Millisecond)
		r.SetTimeout(patience)
		var ne net.Error
		err := w.Stream(r, 64<<20)
		require.True(t, errors.As(err, &ne) && ne.Timeout(), "%v", err)
		require.Error(t, w.Write([]byte{1}), "an error stays")
	})
}

// TestLookedAtAndPassed: a request that the gateway has looked at goes to the broker as it came, or is refused when there is none.
func TestLookedAtAndPassed(t *testing.T) {
	up := newFakeUp()
	up.look = func(Header, []byte) (Verdict, error) { return Verdict{Pass: true}, nil }
	r := newRigWith(t, Config{}, up)
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.Version = 3
	frame := request(1, versions)
	r.write(frame, heartbeat(2))
	answer(r.take())
	up.release <- struct{}{}
	corr, body := r.next()
	require.Equal(t, int32(1), corr)
	require.Equal(t, "from the broker", string(body))
	r.expect(2)
	up.expectFlushed(t, frame)

	up = newFakeUp()
	up.look = func(Header, []byte) (Verdict, error) { return Verdict{Pass: true}, nil }
	up.down = errors.New("no broker")
	up.refuse = func(Header) (Verdict, error) { return Verdict{Body: []byte("refused")}, nil }
	r = newRigWith(t, Config{}, up)
	r.write(frame)
	_, body = r.next()
	require.Equal(t, "refused", string(body))
}

// TestAcksBehindALongName: the acks of a Produce request are found wherever they are, and one that ends before is refused.
func TestAcksBehindALongName(t *testing.T) {
	r := newRig(t, Config{})
	req := kmsg.NewPtrProduceRequest()
	id := string(bytes.Repeat([]byte{'t'}, 10_000))
	req.Version, req.Acks, req.TransactionID = 8, 0, &id
	silent := request(1, req)
	req.Acks = 1
	r.write(silent, request(2, req))
	r.up.release <- struct{}{}
	r.expect(2)

	short := silent[:4+8+2+4+2+100]
	short[0], short[1], short[2], short[3] = 0, 0, 0, byte(len(short)-4)
	r.write(short)
	r.eof()
	require.ErrorContains(t, r.ended(), "api key 0")
}
