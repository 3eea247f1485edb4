// Package certs reads certificates, authorities and secrets from files, and again when the files change: who renews a certificate restarts
// nothing. What cannot be read, or does not fit together because only one file of two has been replaced so far, leaves the old ones in use.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// lookEvery is how often files are looked at when connections begin all the time.
const lookEvery = time.Second

// state is what tells whether a file has changed. Links are followed, since a mounted secret is replaced by moving a link.
type state struct {
	size int64
	at   time.Time
}

func stateOf(path string) (state, error) {
	info, err := os.Stat(path)
	if err != nil {
		return state{}, err
	}
	return state{info.Size(), info.ModTime()}, nil
}

// file is what is made of one file or two, and made anew when they change.
type file[T any] struct {
	paths []string
	read  func() (T, error)
	// told is called once for each change that cannot be read, and then for the one that can. It also gets each [ErrUnused].
	told func(err error)

	mu     sync.Mutex
	value  T
	states []state
	looked time.Time
	failed bool
}

// load returns the newest value that could be read.
func (f *file[T]) load() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.looked) >= lookEvery {
		f.looked = now
		f.look()
	}
	return f.value
}

// first reads the files for the first time.
func (f *file[T]) first() (err error) {
	for _, path := range f.paths {
		s, err := stateOf(path)
		if err != nil {
			return err
		}
		f.states = append(f.states, s)
	}
	f.value, err = f.read()
	return err
}

// warn reports the unused blocks of files that were read.
func (f *file[T]) warn(unused []error) {
	if f.told == nil {
		return
	}
	for _, warning := range unused {
		f.told(warning)
	}
}

// look reads the files again if one has changed since the last attempt.
func (f *file[T]) look() {
	states, changed := make([]state, len(f.paths)), false
	var err error
	for i, path := range f.paths {
		s, failed := stateOf(path)
		err = errors.Join(err, failed)
		states[i], changed = s, changed || s != f.states[i]
	}
	if !changed {
		return
	}
	f.states = states
	var value T
	if err == nil {
		value, err = f.read()
	}
	if err == nil {
		f.value = value
	}
	if f.told != nil && (err != nil || f.failed) {
		f.told(err)
	}
	f.failed = err != nil
}

// Pair is a certificate with its key.
type Pair struct{ file[*tls.Certificate] }

// NewPair reads a certificate, with its chain in any order, and its key. A key that others can write is refused, unless lax is set. told,
// which may be nil, is called when a change of the files cannot be used, with nil when a later one can, and with an [ErrUnused] for each
// block that plays no part.
func NewPair(cert, key string, lax bool, told func(error)) (*Pair, error) {
	p := &Pair{}
	p.paths, p.told = []string{cert, key}, told
	p.read = func() (*tls.Certificate, error) {
		if err := Guarded(key); err != nil && !lax {
			return nil, err
		}
		c, unused, err := readPair(cert, key)
		p.warn(unused)
		return c, err
	}
	return p, p.first()
}

// Exposed tells whether others than its owner can write a file with a secret, and whether others than its owner and its group can read it.
func Exposed(path string) (writable, readable bool) {
	const write, read = 0o022, 0o004
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false, false
	}
	return info.Mode()&write != 0, info.Mode()&read != 0
}

// Guarded returns an error if others than its owner can write a file with a secret.
func Guarded(path string) error {
	if writable, _ := Exposed(path); writable {
		return fmt.Errorf("others can write %s, so the secret in it may be anybody's: chmod 600 it", path)
	}
	return nil
}

// Certificate returns the newest certificate that fits its key.
func (p *Pair) Certificate() *tls.Certificate { return p.load() }

// Expires returns when the certificate ends.
func (p *Pair) Expires() time.Time {
	if leaf := p.Certificate().Leaf; leaf != nil {
		return leaf.NotAfter
	}
	return time.Time{}
}

// Authorities are certificates that others' are verified with.
type Authorities struct{ file[*x509.CertPool] }

// NewAuthorities reads them; told is that of [NewPair].
func NewAuthorities(path string, told func(error)) (*Authorities, error) {
	a := &Authorities{}
	a.paths, a.told = []string{path}, told
	a.read = func() (*x509.CertPool, error) {
		pool, unused, err := readPool(path)
		a.warn(unused)
		return pool, err
	}
	return a, a.first()
}

// Pool returns the newest ones.
func (a *Authorities) Pool() *x509.CertPool { return a.load() }
