package main

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// waiters wait as for an answer from elsewhere: for a file to become readable, which the kernel sees to. Go's own timers are
// up to a millisecond late when a process has several, which is a tenth of what a record costs.
type waiters struct {
	mu   sync.Mutex
	free []*waiter
	all  []*waiter
}

type waiter struct {
	fd int
	f  *os.File
}

func newWaiter() (*waiter, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &waiter{fd: fd, f: os.NewFile(uintptr(fd), "timer")}, nil
}

func (w *waiter) wait(d time.Duration) error {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}
	if err := unix.TimerfdSettime(w.fd, 0, &spec, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}
	var times [8]byte
	_, err := w.f.Read(times[:])
	return err
}

// wait waits for so long, at least a nanosecond.
func (ws *waiters) wait(d time.Duration) error {
	w, err := ws.take()
	if err != nil {
		return err
	}
	if err := w.wait(d); err != nil {
		return err
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.free = append(ws.free, w)
	return nil
}

func (ws *waiters) take() (*waiter, error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if n := len(ws.free); n > 0 {
		w := ws.free[n-1]
		ws.free = ws.free[:n-1]
		return w, nil
	}
	w, err := newWaiter()
	if err == nil {
		ws.all = append(ws.all, w)
	}
	return w, err
}

// handle is what a record costs.
func (ws *waiters) handle(worker string, r *kgo.Record, cost time.Duration) (handling, error) {
	h := handling{worker: worker, offset: r.Offset, key: string(r.Key), begin: monotonic()}
	err := ws.wait(cost)
	h.end = monotonic()
	return h, err
}

// close ends all waits.
func (ws *waiters) close() error {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	var errs []error
	for _, w := range ws.all {
		errs = append(errs, w.f.Close())
	}
	return errors.Join(errs...)
}
