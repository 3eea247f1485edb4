package certs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/testca"
)

// issuer returns a function that issues certificates, numbered from 1 on, in PEM.
func issuer(t *testing.T) func() (cert, key []byte) {
	t.Helper()
	a, err := testca.New(t.TempDir())
	require.NoError(t, err)
	return func() (cert, key []byte) {
		files, err := a.Issue("test")
		require.NoError(t, err)
		cert, err = os.ReadFile(files.Cert)
		require.NoError(t, err)
		key, err = os.ReadFile(files.Key)
		require.NoError(t, err)
		return cert, key
	}
}

// TestACertificateIsReadAgain, whichever of its files is replaced first, and through links that are moved.
func TestACertificateIsReadAgain(t *testing.T) {
	dir := t.TempDir()
	write := func(version, name string, b []byte) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, version), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, version, name), b, 0o600))
	}
	link := func(version string) {
		next := filepath.Join(dir, "next")
		require.NoError(t, os.Symlink(version, next))
		require.NoError(t, os.Rename(next, filepath.Join(dir, "now")))
	}
	issue := issuer(t)
	cert, key := issue()
	write("one", "cert", cert)
	write("one", "key", key)
	link("one")
	var report []error
	p, err := NewPair(filepath.Join(dir, "now", "cert"), filepath.Join(dir, "now", "key"), func(err error) { report = append(report, err) })
	require.NoError(t, err)
	serial := func() int64 {
		p.checkedAt = time.Time{}
		return p.Certificate().Leaf.SerialNumber.Int64()
	}
	require.True(t, p.Expires().After(time.Now()))

	for i, first := range []string{"cert", "key"} {
		longer := make([]byte, i+1) // the time of a file may be too coarse to tell two changes apart
		before := serial()
		cert, key = issue()
		files := map[string][]byte{"cert": append(cert, '\n'), "key": append(key, byte('\n'))}
		report = nil
		write("one", first, append(files[first], longer...))
		require.Equal(t, before, serial(), "the old pair, until the new one fits together")
		require.Equal(t, before, serial())
		require.Len(t, report, 1, "which is told once")
		delete(files, first)
		for name, b := range files {
			write("one", name, append(b, longer...))
		}
		require.Equal(t, before+1, serial())
		require.Len(t, report, 2)
		require.NoError(t, report[1])
	}

	before := serial()
	cert, key = issue()
	write("two", "cert", append(cert, "more"...))
	write("two", "key", key)
	link("two")
	require.Equal(t, before+1, serial())
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "two")))
	require.Equal(t, before+1, serial())
}

func TestAuthoritiesAreReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca")
	_, err := NewAuthorities(path, nil)
	require.ErrorIs(t, err, os.ErrNotExist)
	require.NoError(t, os.WriteFile(path, []byte("nothing"), 0o600))
	_, err = NewAuthorities(path, nil)
	require.ErrorContains(t, err, "holds no certificate in PEM")
	issue := issuer(t)
	one, _ := issue()
	require.NoError(t, os.WriteFile(path, one, 0o600))
	a, err := NewAuthorities(path, nil)
	require.NoError(t, err)
	before := a.Pool()
	two, _ := issue()
	require.NoError(t, os.WriteFile(path, append(one, two...), 0o600))
	a.checkedAt = time.Time{}
	require.False(t, before.Equal(a.Pool()))
}

// TestKeysThatOthersCanWrite are refused, at the start and when they are read again, unless they are to be taken all the same.
func TestKeysThatOthersCanWrite(t *testing.T) {
	dir, issue := t.TempDir(), issuer(t)
	cert, key := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	c, k := issue()
	require.NoError(t, os.WriteFile(cert, c, 0o600))
	require.NoError(t, os.WriteFile(key, k, 0o600))
	for mode, open := range map[os.FileMode]struct{ write, read bool }{0o600: {}, 0o640: {}, 0o644: {read: true}, 0o660: {write: true}, 0o602: {write: true}} {
		require.NoError(t, os.Chmod(key, mode))
		write, read := Exposed(key)
		require.Equal(t, open.write, write, mode)
		require.Equal(t, open.read, read, mode)
		_, _, err := ReadPair(cert, key)
		require.NoError(t, err, mode)
		if _, err = NewPair(cert, key, nil); open.write {
			require.ErrorContains(t, err, "others can write "+key)
		} else {
			require.NoError(t, err, mode)
		}
	}
	require.NoError(t, os.Chmod(key, 0o600))
	p, err := NewPair(cert, key, nil)
	require.NoError(t, err)
	before := p.Certificate()
	c, k = issue()
	require.NoError(t, os.WriteFile(cert, append(c, '\n'), 0o600))
	require.NoError(t, os.WriteFile(key, append(k, '\n'), 0o600))
	require.NoError(t, os.Chmod(key, 0o666))
	p.checkedAt = time.Time{}
	require.Equal(t, before, p.Certificate())
}
