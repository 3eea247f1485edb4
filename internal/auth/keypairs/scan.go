package keypairs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/auth/principal"
)

const keySuffix = ".key"

// entry is the state of one key file and its certificate.
type entry struct {
	pair  *Pair         // in use; nil: the files were never complete
	files []fs.FileInfo // from which pair was read
	err   error         // why the current files cannot be used
}

// refresh scans the directory, unless it has just done so.
func (d *Directory) refresh() {
	now := d.cfg.Now()
	if now.Sub(d.scannedAt) < scanInterval {
		return
	}
	d.scannedAt = now
	keys, unlisted := findKeys(d.cfg.Path)
	for path, e := range d.entries {
		// A failed listing, as for lack of file descriptors, does not show that a pair was removed.
		if err := cmp.Or(unlisted[d.cfg.Path], unlisted[filepath.Dir(path)]); e.pair != nil && err != nil && !errors.Is(err, fs.ErrNotExist) {
			keys = append(keys, path)
		}
	}
	entries := make(map[string]*entry, len(keys))
	for dir, err := range unlisted {
		entries[dir] = &entry{err: err}
	}
	d.bySubject = make(map[string][]*Pair, len(keys))
	for _, key := range keys {
		e := *cmp.Or(d.entries[key], new(entry))
		e.err = e.reload(key, now)
		entries[key] = &e
		if e.pair != nil {
			d.bySubject[e.pair.Subject] = append(d.bySubject[e.pair.Subject], e.pair)
		}
	}
	for _, pairs := range d.bySubject {
		slices.SortStableFunc(pairs, func(a, b *Pair) int { return b.Leaf.NotBefore.Compare(a.Leaf.NotBefore) })
	}
	logChanges(d.cfg.Log, d.entries, entries)
	d.entries = entries
}

// findKeys returns the key files in a directory and its subdirectories, and the errors of those that cannot be listed. Kubernetes keeps
// the versions of a Secret under names that begin with a dot, and links to the current one.
func findKeys(root string) (keys []string, unlisted map[string]error) {
	unlisted = map[string]error{}
	for dirs := []string{root}; len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		files, err := os.ReadDir(dir)
		if err != nil {
			unlisted[dir] = err
			continue
		}
		for _, f := range files {
			switch path := filepath.Join(dir, f.Name()); {
			case strings.HasPrefix(f.Name(), "."):
			case dir == root && isDir(path):
				dirs = append(dirs, path)
			case strings.HasSuffix(path, keySuffix):
				keys = append(keys, path)
			}
		}
	}
	return keys, unlisted
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// reload reads the files if they have changed. A valid pair stays in use until its successor is complete and valid.
func (e *entry) reload(key string, now time.Time) error {
	cert, files, err := statPair(key)
	if err != nil {
		return err
	}
	if slices.EqualFunc(files, e.files, unchanged) {
		return e.pair.checkValidity(now)
	}
	loaded, err := certs.ReadWholePair(cert, key)
	if err != nil {
		return err
	}
	subject, err := principal.Name(loaded.Leaf.RawSubject)
	if err != nil {
		return fmt.Errorf("%s: %w", cert, err)
	}
	next := &Pair{Certificate: loaded, File: cert, Subject: subject}
	err = next.checkValidity(now)
	if err == nil || e.pair == nil || e.pair.checkValidity(now) != nil {
		e.pair, e.files = next, files
	}
	return err
}

// statPair finds the certificate beside a key, and returns the state of both files.
func statPair(key string) (cert string, files []fs.FileInfo, err error) {
	stem := strings.TrimSuffix(key, keySuffix)
	cert = stem + ".crt"
	if _, err := os.Stat(cert); err != nil {
		if _, err := os.Stat(stem + ".pem"); err == nil {
			cert = stem + ".pem"
		}
	}
	for _, path := range []string{cert, key} {
		info, err := os.Stat(path)
		if err != nil {
			return "", nil, err
		}
		if !info.Mode().IsRegular() { // a pipe would block the scan, and so all clients
			return "", nil, fmt.Errorf("%s is not a regular file", path)
		}
		files = append(files, info)
	}
	return cert, files, nil
}

func unchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
}

func logChanges(log *zap.Logger, before, after map[string]*entry) {
	for path, e := range after {
		switch old := cmp.Or(before[path], new(entry)); {
		case e.err != nil && (old.err == nil || old.err.Error() != e.err.Error()):
			log.Warn("cannot use a client's key pair; an earlier one stays in use while it is valid", zap.String("file", path), zap.Error(e.err))
		case e.err == nil && e.pair != old.pair:
			log.Info("loaded a client's key pair", zap.String("file", path), zap.String("subject", e.pair.Subject), zap.Time("expires", e.pair.Leaf.NotAfter))
			if _, readable := certs.Exposed(path); readable {
				log.Warn("all users can read a client's key: chmod 600 it", zap.String("file", path))
			}
		}
	}
	for path, old := range before {
		if after[path] == nil && old.pair != nil {
			log.Info("a client's key pair was removed", zap.String("file", path), zap.String("subject", old.pair.Subject))
		}
	}
}
