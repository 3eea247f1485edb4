package daemon

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// writePair writes a self-signed certificate with a serial number, and its key.
func writePair(t *testing.T, p *PeerTLS, serial int64, at time.Time) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(p.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	require.NoError(t, os.WriteFile(p.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	require.NoError(t, os.Chtimes(p.Cert, at, at))
}

// TestPeerTLSFiles: a renewed certificate is used without a restart, and files that are wrong are refused with the setting's name.
func TestPeerTLSFiles(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		p := PeerTLS{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "cert")}
		_, err := p.open(zap.NewNop())
		require.ErrorContains(t, err, "--peer-tls-ca")
		begun := time.Now().Add(-time.Hour)
		writePair(t, &p, 1, begun)
		c, err := p.open(zap.NewNop())
		require.NoError(t, err)
		serial := func() int64 { return c().Certificates[0].Leaf.SerialNumber.Int64() }
		require.Equal(t, int64(1), serial())
		writePair(t, &p, 2, begun.Add(time.Minute))
		bubble.Await(t, "the renewed certificate", func() bool { return serial() == 2 })

		require.NoError(t, os.Chmod(p.Key, 0o666))
		_, err = p.open(zap.NewNop())
		require.ErrorContains(t, err, "--peer-tls-key: others can write ")
		_, err = p.ClientConfig()
		require.NoError(t, err, "a command takes it")

		require.NoError(t, os.WriteFile(p.CA, []byte("no PEM"), 0o600))
		_, err = p.open(zap.NewNop())
		require.ErrorContains(t, err, "no certificate in PEM")
		none, err := (&PeerTLS{}).open(zap.NewNop())
		require.NoError(t, err)
		require.Nil(t, none)
		half := PeerTLS{Cert: "c", CA: "a"}
		var wrong *ConfigError
		require.ErrorAs(t, half.validate(), &wrong)
		require.Equal(t, []string{"peer-tls-key"}, wrong.Keys)
	})
}
