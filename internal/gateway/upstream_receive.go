package gateway

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/wire"
)

// flushClient flushes the client's responses before a wait for the broker. During a RoundTrip the client's writer belongs to another
// goroutine.
func (u *upstream) flushClient() error {
	if u.readsInline {
		return nil
	}
	return u.responses.Flush()
}

// Receive implements wire.Upstream. The wait for the start of a response has no timeout, as a fetch or a transaction may take long; the
// rest is subject to the progress timeout.
func (u *upstream) Receive(s wire.Slot, w *wire.Writer) error {
	u.responses = w
	size, err := u.awaitResponse(s)
	if err != nil {
		return err
	}
	if u.edits(s) {
		err = u.edit(s, int(size), w)
	} else {
		err = w.Stream(u.rd, int(size)+4)
	}
	u.noteResponse()
	return err
}

// awaitResponse waits for the response to s and returns its size, without consuming it. It first reads the probe responses that precede
// it.
func (u *upstream) awaitResponse(s wire.Slot) (size int32, err error) {
	if err := u.skipIntroduction(0); err != nil {
		return 0, err
	}
	for a := u.nextProbe(); a != nil; a = u.nextProbe() {
		if err := u.readProbe(a, 0); err != nil {
			return 0, err
		}
	}
	return u.awaitResponseStart(s, 0)
}

// awaitResponseStart waits for the header of the next response, checks that it belongs to s, and returns its size. A timeout of 0 sets
// no limit.
func (u *upstream) awaitResponseStart(s wire.Slot, timeout time.Duration) (size int32, err error) {
	u.rd.SetTimeout(timeout)
	b, err := u.rd.Peek(8)
	if err != nil {
		return 0, fmt.Errorf("no response from the broker at %v: %w", u.nc.RemoteAddr(), err)
	}
	size = int32(binary.BigEndian.Uint32(b))
	if err := wire.CheckResponseSize(size); err != nil {
		return 0, fmt.Errorf("invalid response from the broker at %v: %w", u.nc.RemoteAddr(), err)
	}
	if corr := int32(binary.BigEndian.Uint32(b[4:])); corr != s.Corr {
		return 0, fmt.Errorf("the broker at %v responded with correlation id %d instead of %d", u.nc.RemoteAddr(), corr, s.Corr)
	}
	u.rd.SetTimeout(u.srv.wire.ProgressTimeout)
	return size, nil
}

// noteResponse records that one request is no longer in flight.
func (u *upstream) noteResponse() {
	u.received.Add(1)
	if u.pending.Add(-1) == 0 && u.awaitingIdle.Load() {
		u.mu.Lock()
		u.idle.Broadcast()
		u.mu.Unlock()
	}
}

// edits reports whether a response is read whole, to be changed or inspected.
func (u *upstream) edits(s wire.Slot) bool {
	a := apiOf(s.Key)
	return a.hasAddresses(s.Version) || u.meets(a.editIf) || s.Key == keyProduce && s.Note != nil
}

// edit reads a response of size bytes whole, and writes the edited response to w.
func (u *upstream) edit(s wire.Slot, size int, w *wire.Writer) error {
	if size > int(u.srv.cfg.MaxEditedBytes) {
		return fmt.Errorf("the broker's %s response of %d bytes exceeds the limit of %d for responses that are rewritten",
			kmsg.NameForKey(s.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	var lease *memory.Lease
	if size > memory.Small {
		if err := w.Flush(); err != nil { // earlier responses do not wait for the budget
			return err
		}
		lease = u.srv.wire.Budget.Lease()
		lease.SetUrgent(isUrgent(s.Key))
		defer lease.Release()
	}
	frame, err := u.readWhole(s, size, lease)
	if err != nil {
		return fmt.Errorf("cannot read the broker's response: %w", err)
	}
	body, err := wire.SplitResponse(s, frame)
	if err != nil {
		return err
	}
	a := apiOf(s.Key)
	if a.rewrite != nil {
		body, err = u.srv.dir.Rewrite(s.Key, s.Version, body)
	}
	if a.edit != nil && err == nil {
		body, err = a.edit(u, s, body)
	}
	if err != nil {
		return err
	}
	if lease == nil {
		return w.WriteResponse(s, body) // a copy
	}
	out := lease.Send([][]byte{body}, nil)
	defer out.Close()
	return w.WriteLeased(s, out)
}

// readWhole consumes a response and returns it without its length prefix. Produce responses are frequent and small, so they are not
// copied and are valid only until the next read.
func (u *upstream) readWhole(s wire.Slot, size int, lease *memory.Lease) ([]byte, error) {
	if s.Key == keyProduce && size <= maxInPlace {
		b, err := u.rd.Peek(4 + size)
		if err != nil {
			return nil, err
		}
		u.rd.Discard(4 + size)
		return b[4 : 4+size], nil
	}
	return readFrame(u.srv.ctx, u.rd, size, lease)
}

const maxInPlace = 32 << 10

// connectedBroker returns the id of the broker at the other end, -1 if it is not known.
func (u *upstream) connectedBroker() int32 {
	if u.fallback {
		return -1
	}
	return u.broker
}
