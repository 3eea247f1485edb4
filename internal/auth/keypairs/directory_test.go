package keypairs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

type fixture struct {
	*Directory
	t    *testing.T
	now  time.Time
	logs *observer.ObservedLogs
}

func newFixture(t *testing.T) *fixture {
	core, logs := observer.New(zap.WarnLevel)
	f := &fixture{t: t, now: time.Unix(2e9, 0), logs: logs}
	var err error
	f.Directory, err = Open(Config{
		Path: t.TempDir(), Log: zap.New(core), Now: func() time.Time { return f.now },
		Reserved: func(c *x509.Certificate) bool { return c.Subject.CommonName == "daemon" },
	})
	require.NoError(t, err)
	return f
}

type issued struct {
	leaf      *x509.Certificate
	cert, key []byte
}

// issue returns a pair that is valid for an hour, after a delay.
func (f *fixture) issue(name string, delay time.Duration, units ...string) issued {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(f.t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name, OrganizationalUnit: units}, NotBefore: f.now.Add(delay), NotAfter: f.now.Add(delay + time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(f.t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(f.t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(f.t, err)
	return issued{leaf, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})}
}

func (f *fixture) path(name string) string { return filepath.Join(f.cfg.Path, name) }

func (f *fixture) write(name string, data []byte) {
	require.NoError(f.t, os.MkdirAll(filepath.Dir(f.path(name)), 0o700))
	require.NoError(f.t, os.WriteFile(f.path(name), data, 0o600))
	require.NoError(f.t, os.Chtimes(f.path(name), f.now, f.now))
}

func (f *fixture) put(stem string, p issued) issued {
	f.write(stem+".crt", p.cert)
	f.write(stem+".key", p.key)
	return p
}

func (f *fixture) gets(client, want issued) {
	f.t.Helper()
	f.now = f.now.Add(scanInterval)
	got, err := f.For(client.leaf)
	require.NoError(f.t, err)
	require.Equal(f.t, want.leaf.SerialNumber, got.Leaf.SerialNumber)
}

func (f *fixture) refuses(client issued, why string) {
	f.t.Helper()
	f.now = f.now.Add(scanInterval)
	_, err := f.For(client.leaf)
	require.ErrorContains(f.t, err, why)
}

func TestOnlyTheWholeSubjectSelectsAPair(t *testing.T) {
	f := newFixture(t)
	alice := f.put("bob/tls", f.issue("alice", 0))
	f.gets(f.issue("alice", 0), alice)
	f.refuses(f.issue("bob", 0), `has the subject "CN=bob"`)
	f.refuses(f.issue("Alice", 0), "no key pair")
	f.refuses(f.issue("alice", 0, "ops"), "no key pair")
	f.refuses(f.put("daemon", f.issue("daemon", 0)), "the daemon's own user")
	usable, problems := f.List()
	require.Len(t, usable, 1)
	require.Empty(t, problems)
	f.refuses(f.put("nameless", f.issue("", 0)), "has no subject")
}

func TestAMountedSecretIsFollowed(t *testing.T) {
	for name, links := range map[string][]string{"alice/user": {"alice"}, "tls": {"tls.crt", "tls.key"}} {
		f := newFixture(t)
		old, renewed := f.put("..1/"+name, f.issue("alice", 0)), f.put("..2/"+name, f.issue("alice", 0))
		f.write("ca.crt", f.issue("ca", 0).cert)
		require.NoError(t, os.Symlink("..1", f.path("..data")))
		for _, link := range links {
			require.NoError(t, os.Symlink("..data/"+link, f.path(link)))
		}
		f.gets(renewed, old)
		require.NoError(t, os.Symlink("..2", f.path("..data_tmp")))
		require.NoError(t, os.Rename(f.path("..data_tmp"), f.path("..data")))
		f.gets(old, renewed)
		for _, link := range links {
			require.NoError(t, os.Remove(f.path(link)))
		}
		f.refuses(old, "no key pair")
		require.Empty(t, f.logs.All())
	}
}

func TestAHalfWrittenPairKeepsItsPredecessor(t *testing.T) {
	f := newFixture(t)
	old, next := f.put("a", f.issue("alice", 0)), f.issue("alice", 0)
	f.gets(old, old)
	for _, half := range []issued{
		{cert: nil, key: old.key},
		{cert: next.cert[:100], key: old.key},
		{cert: next.cert, key: old.key},
		{cert: next.cert, key: next.key[:50]},
		{cert: slices.Concat(next.cert, old.cert[:100]), key: next.key},
	} {
		f.put("a", half)
		f.gets(next, old)
		f.gets(next, old)
		require.Len(t, f.logs.TakeAll(), 1)
		_, problems := f.List()
		require.Len(t, problems, 1)
	}
	f.gets(old, f.put("a", next))
}

func TestOnlyValidPairsAreUsed(t *testing.T) {
	f := newFixture(t)
	old := f.put("a", f.issue("alice", 0))
	f.gets(old, old)
	early := f.put("a", f.issue("alice", time.Minute))
	f.gets(early, old)
	f.now = f.now.Add(time.Minute)
	f.gets(old, early)
	f.now = f.now.Add(time.Hour)
	f.refuses(old, "a.crt expired at")
	require.Equal(t, early.leaf.NotAfter, f.Expires())

	second, third := f.put("b", f.issue("alice", -time.Minute)), f.put("c", f.issue("alice", 0))
	f.gets(early, third)
	f.gets(second, second)
	require.Equal(t, third.leaf.NotAfter, f.Expires())
}

func TestUnusableFilesAreNamed(t *testing.T) {
	f := newFixture(t)
	alice := f.put("a", f.issue("alice", 0))
	require.NoError(t, os.Chmod(f.path("a.key"), 0o666))
	f.write("b.key", alice.key)
	f.refuses(alice, "no key pair")
	_, problems := f.List()
	require.ErrorContains(t, problems[0], "others can write")
	require.ErrorContains(t, problems[1], "b.crt")
	f.write("b.pem", alice.cert)
	f.gets(alice, alice)

	cfg := f.cfg
	cfg.Path = f.path("missing")
	_, err := Open(cfg)
	require.ErrorIs(t, err, os.ErrNotExist)
}
