package gateway

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// flushClient runs before a wait for the broker: the client gets what was written for it. In an exchange the client's writer
// belongs to another goroutine.
func (u *upstream) flushClient() error {
	if u.alone {
		return nil
	}
	return u.client.Flush()
}

// Receive implements wire.Upstream. The wait for a response to begin has no bound, as a fetch or a transaction may take
// its time; its rest must keep coming.
func (u *upstream) Receive(s wire.Slot, w *wire.Writer) error {
	u.client = w
	size, err := u.await(s)
	if err != nil {
		return err
	}
	if u.edits(s) {
		err = u.edit(s, int(size), w)
	} else {
		err = w.Stream(u.rd, int(size)+4)
	}
	u.noteAnswered()
	return err
}

// await waits for the response to s and returns its size; nothing of it is consumed. Answers to questions of our own come before it.
func (u *upstream) await(s wire.Slot) (size int32, err error) {
	for a := u.due(); a != nil; a = u.due() {
		if err := u.readProbe(a, 0); err != nil {
			return 0, err
		}
	}
	return u.begin(s, 0)
}

// begin waits for the start of the response to s and returns its size. A patience of 0 sets no limit.
func (u *upstream) begin(s wire.Slot, patience time.Duration) (size int32, err error) {
	u.rd.SetTimeout(patience)
	b, err := u.rd.Peek(8)
	if err != nil {
		return 0, fmt.Errorf("the broker at %v did not answer: %w", u.nc.RemoteAddr(), err)
	}
	size = int32(binary.BigEndian.Uint32(b))
	if err := wire.CheckResponseSize(size); err != nil {
		return 0, fmt.Errorf("the response of the broker at %v: %w", u.nc.RemoteAddr(), err)
	}
	if corr := int32(binary.BigEndian.Uint32(b[4:])); corr != s.Corr {
		return 0, fmt.Errorf("the broker at %v answered request %d where %d was next", u.nc.RemoteAddr(), corr, s.Corr)
	}
	u.rd.SetTimeout(u.srv.wire.ProgressTimeout)
	return size, nil
}

// noteAnswered notes that the broker owes one answer less.
func (u *upstream) noteAnswered() {
	u.got.Add(1)
	if u.pending.Add(-1) == 0 && u.awaited.Load() {
		u.mu.Lock()
		u.settled.Broadcast()
		u.mu.Unlock()
	}
}

// edits says whether a response is read whole, to be changed or learned from.
func (u *upstream) edits(s wire.Slot) bool {
	a := apiOf(s.Key)
	return a.hasAddresses(s.Version) || u.meets(a.editIf)
}

// edit reads a response of size bytes whole and passes on what becomes of it.
func (u *upstream) edit(s wire.Slot, size int, w *wire.Writer) error {
	if size > int(u.srv.cfg.MaxEditedBytes) {
		return fmt.Errorf("the broker's %s response of %d bytes is larger than %d, and addresses in it must be changed",
			kmsg.NameForKey(s.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	frame, err := u.whole(s, size)
	if err != nil {
		return fmt.Errorf("the broker's response broke off: %w", err)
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
	return w.WriteResponse(s, body) // a copy
}

// whole consumes a response and returns it without its length prefix. Produce responses are frequent and small, so they are not
// copied and are valid only until the next read.
func (u *upstream) whole(s wire.Slot, size int) ([]byte, error) {
	if s.Key == keyProduce && size <= maxInPlace {
		b, err := u.rd.Peek(4 + size)
		if err != nil {
			return nil, err
		}
		u.rd.Discard(4 + size)
		return b[4 : 4+size], nil
	}
	u.rd.Discard(4)
	return u.rd.ReadFull(nil, size)
}

const maxInPlace = 32 << 10

// answering is the id of the broker at the other end, -1 if it is not known.
func (u *upstream) answering() int32 {
	if u.standIn {
		return -1
	}
	return u.broker
}
