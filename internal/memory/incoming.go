package memory

import (
	"context"
	"errors"
	"io"
	"sync"
)

// incoming is a message that is arriving. A broker that fails in the middle of its responses must not hold up the clients of the others.
type incoming struct {
	lease        *Lease
	before, size int // bytes: of the lease without the message, and of the message

	mu   sync.Mutex
	data []byte     // nil once it is spilled or has ended
	file *spillFile // nil unless it is spilled
}

// Receive grows the lease by size bytes, and reads so many. The caller bounds size. next returns from 1 to n bytes, which are not kept.
// The lease is to be released after an error too.
func (l *Lease) Receive(ctx context.Context, size int, next func(n int) ([]byte, error)) ([]byte, error) {
	in := &incoming{lease: l, before: l.Size(), size: size}
	if err := l.Hold(ctx, in.before+size); err != nil {
		return nil, err
	}
	in.data = make([]byte, 0, size)
	l.spillBy(in.spill)
	err := in.fill(next)
	data, file := in.end()
	l.spillBy(nil)
	defer file.discard()
	if err != nil || file == nil {
		return data, err
	}
	if err := l.Hold(ctx, in.before+size); err != nil {
		return nil, err
	}
	data = make([]byte, size)
	_, err = file.ReadAt(data, 0)
	return data, err
}

func (in *incoming) fill(next func(n int) ([]byte, error)) error {
	for left := in.size; left > 0; {
		p, err := next(left)
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		if err := in.add(p); err != nil {
			return err
		}
		left -= len(p)
	}
	return nil
}

func (in *incoming) add(p []byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.file != nil {
		_, err := in.file.Write(p)
		return err
	}
	in.data = append(in.data, p...)
	return nil
}

// end returns the message in one of its two forms. It is not spilled after that.
func (in *incoming) end() ([]byte, *spillFile) {
	in.mu.Lock()
	defer in.mu.Unlock()
	data := in.data
	in.data = nil
	return data, in.file
}

func (in *incoming) spill() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.data == nil {
		return
	}
	in.file = in.lease.budget.spill(in.size, in.data)
	if in.file != nil {
		in.data = nil
		in.lease.shrink(in.before)
	}
}
