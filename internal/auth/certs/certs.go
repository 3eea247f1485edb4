// Package certs loads certificates, CAs and secrets from files, and reloads them when the files change, so that a renewal needs no
// restart. The old values stay in use if a file cannot be read, or if only one file of a pair has been replaced so far.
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

// checkInterval is the least time between two checks of a file.
const checkInterval = time.Second

// fileState detects the change of a file. Symbolic links are followed, since a mounted secret is replaced by moving a link.
type fileState struct {
	size int64
	at   time.Time
}

func statFile(path string) (fileState, error) {
	info, err := os.Stat(path)
	if err != nil {
		return fileState{}, err
	}
	return fileState{info.Size(), info.ModTime()}, nil
}

// file is a value that is loaded from one or two files, and reloaded when they change.
type file[T any] struct {
	paths []string
	read  func() (T, error)
	// report is called with the error of each failed reload, with nil for the next successful one, and with each [ErrUnused].
	report func(err error)

	mu        sync.Mutex
	value     T
	states    []fileState
	checkedAt time.Time
	failed    bool
}

// load returns the newest value that could be read.
func (f *file[T]) load() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.checkedAt) >= checkInterval {
		f.checkedAt = now
		f.reloadIfChanged()
	}
	return f.value
}

// loadFirst reads the files for the first time.
func (f *file[T]) loadFirst() (err error) {
	for _, path := range f.paths {
		s, err := statFile(path)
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
	if f.report == nil {
		return
	}
	for _, warning := range unused {
		f.report(warning)
	}
}

// reloadIfChanged reads the files again if one has changed since the last attempt.
func (f *file[T]) reloadIfChanged() {
	states, changed := make([]fileState, len(f.paths)), false
	var err error
	for i, path := range f.paths {
		s, failed := statFile(path)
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
	if f.report != nil && (err != nil || f.failed) {
		f.report(err)
	}
	f.failed = err != nil
}

// Pair is a certificate with its key.
type Pair struct{ file[*tls.Certificate] }

// NewPair reads a certificate, with its chain in any order, and its key. A key that others can write is refused. report, which may be
// nil, is called with the error of a failed reload, with nil after the next successful one, and with an [ErrUnused] for each ignored
// block.
func NewPair(cert, key string, report func(error)) (*Pair, error) {
	p := &Pair{}
	p.paths, p.report = []string{cert, key}, report
	p.read = func() (*tls.Certificate, error) {
		if err := Guarded(key); err != nil {
			return nil, err
		}
		c, unused, err := ReadPair(cert, key)
		p.warn(unused)
		return c, err
	}
	return p, p.loadFirst()
}

// Exposed reports whether a file is writable by its group or others, and whether it is readable by others.
func Exposed(path string) (writable, readable bool) {
	const write, read = 0o022, 0o004
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false, false
	}
	return info.Mode()&write != 0, info.Mode()&read != 0
}

// Guarded returns an error if a file with a secret is writable by its group or others.
func Guarded(path string) error {
	if writable, _ := Exposed(path); writable {
		return fmt.Errorf("others can write %s, so its secret cannot be trusted: chmod 600 it", path)
	}
	return nil
}

// Certificate returns the newest certificate that matches its key.
func (p *Pair) Certificate() *tls.Certificate { return p.load() }

// Expires returns the certificate's NotAfter.
func (p *Pair) Expires() time.Time {
	if leaf := p.Certificate().Leaf; leaf != nil {
		return leaf.NotAfter
	}
	return time.Time{}
}

// Authorities are trusted CA certificates.
type Authorities struct{ file[*x509.CertPool] }

// NewAuthorities reads a file of CAs; report is as for [NewPair].
func NewAuthorities(path string, report func(error)) (*Authorities, error) {
	a := &Authorities{}
	a.paths, a.report = []string{path}, report
	a.read = func() (*x509.CertPool, error) {
		pool, unused, err := readPool(path)
		a.warn(unused)
		return pool, err
	}
	return a, a.loadFirst()
}

// Pool returns the CAs that were last read successfully.
func (a *Authorities) Pool() *x509.CertPool { return a.load() }
