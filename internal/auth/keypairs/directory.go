// Package keypairs holds the key pairs with which the daemon connects to Kafka for clients, where Kafka knows users only by their
// certificates. A client gets a pair with the subject of its own certificate, or none.
package keypairs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/principal"
)

// scanInterval is the least time between two scans of the directory.
const scanInterval = time.Second

// Config configures a [Directory]. All fields are required.
type Config struct {
	// Path holds files NAME.key beside NAME.crt or NAME.pem, directly or in its subdirectories.
	Path string
	// Reserved reports whether a certificate names the daemon's own user, whose pair no client gets.
	Reserved func(*x509.Certificate) bool
	Now      func() time.Time
	Log      *zap.Logger
}

// A Pair is a certificate with its key. It is immutable.
type Pair struct {
	*tls.Certificate
	File    string // of the certificate
	Subject string // as Kafka writes it
}

func (p *Pair) checkValidity(now time.Time) error {
	switch {
	case now.After(p.Leaf.NotAfter):
		return fmt.Errorf("the certificate %s expired at %s", p.File, p.Leaf.NotAfter.Format(time.RFC3339))
	case now.Before(p.Leaf.NotBefore):
		return fmt.Errorf("the certificate %s is not valid before %s", p.File, p.Leaf.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// Directory follows a directory of key pairs: each call sees the changes that are older than a second. It is safe for concurrent use.
type Directory struct {
	cfg Config

	mu        sync.Mutex
	scannedAt time.Time
	entries   map[string]*entry  // by the path of the key, or of a directory that cannot be listed
	bySubject map[string][]*Pair // the last issued first
}

// Open reads a directory, which may be empty. A pair that cannot be used is logged, and affects no other.
func Open(cfg Config) (*Directory, error) {
	d := &Directory{cfg: cfg}
	_, unlisted := findKeys(cfg.Path)
	if err := unlisted[cfg.Path]; err != nil {
		return nil, err
	}
	d.refresh()
	return d, nil
}

// For returns a valid pair with the subject of a client's certificate, which the caller has verified. Among several it prefers that very
// certificate, and then the last issued.
func (d *Directory) For(client *x509.Certificate) (*Pair, error) {
	subject, err := principal.Name(client.RawSubject)
	if err != nil {
		return nil, err
	}
	if subject == "" { // as in SPIFFE certificates, whose users would all get one pair
		return nil, errors.New("the certificate has no subject, by which a key pair could be found")
	}
	if d.cfg.Reserved(client) {
		return nil, fmt.Errorf("the subject %q names the daemon's own user: give the client a user of its own", subject)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
	var best *Pair
	var invalid error
	for _, p := range d.bySubject[subject] {
		err := p.checkValidity(d.cfg.Now())
		invalid = cmp.Or(invalid, err)
		if err == nil && (best == nil || p.Leaf.Equal(client)) {
			best = p
		}
	}
	switch {
	case best != nil:
		return best, nil
	case invalid != nil:
		return nil, fmt.Errorf("no valid key pair has the subject %q: %w", subject, invalid)
	}
	return nil, fmt.Errorf("no key pair in %s has the subject %q: add one, so that Kafka sees the client's own principal", d.cfg.Path, subject)
}

// List returns the pairs that clients can get now, and an error for each file that cannot be used, in the order of their paths.
func (d *Directory) List() (usable []*Pair, problems []error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
	for _, path := range slices.Sorted(maps.Keys(d.entries)) {
		e := d.entries[path]
		if e.err != nil {
			problems = append(problems, e.err)
		}
		if e.pair != nil && e.pair.checkValidity(d.cfg.Now()) == nil && !d.cfg.Reserved(e.pair.Leaf) {
			usable = append(usable, e.pair)
		}
	}
	return usable, problems
}

// Expires returns the earliest time at which all pairs of a subject have expired; zero if there are no pairs.
func (d *Directory) Expires() (first time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
	for _, pairs := range d.bySubject {
		last := slices.MaxFunc(pairs, func(a, b *Pair) int { return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter) }).Leaf.NotAfter
		if first.IsZero() || last.Before(first) {
			first = last
		}
	}
	return first
}
