package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultListen(t *testing.T) {
	cfg := DefaultConfig()
	for host, want := range map[string]string{
		"localhost": "localhost:9192", "127.0.0.1": "localhost:9192", "::1": "localhost:9192", "127.0.0.2": "127.0.0.2:9192",
		"box.example.com": ":9192", "192.0.2.1": ":9192",
	} {
		cfg.AdvertiseHost = host
		require.Equal(t, want, cfg.DefaultListen(), host)
	}
	cfg.AdvertiseHost, cfg.LoadBalancer.Template = "localhost", "b{broker}.example.com:443"
	require.Equal(t, ":9192", cfg.DefaultListen(), "the template names other hosts")
}

func TestNoPortIsWeakerThanKafkas(t *testing.T) {
	type change func(*Config)
	var (
		kafkaTLS change = func(c *Config) {
			c.Security = Security{Protocol: "SASL_SSL", Mechanism: "PLAIN", Username: "daemon", Password: "secret"}
		}
		kafkaCertificate change = func(c *Config) { c.Security.TLSCert, c.Security.TLSKey = "own.pem", "own.key" }
		clientTLS        change = func(c *Config) { c.TLS.Cert, c.TLS.Key = "server.pem", "server.key" }
		everywhere       change = func(c *Config) { c.Listen = ":9192" }
		openHTTP         change = func(c *Config) { c.HTTP = "0.0.0.0:9191" }
		openPeers        change = func(c *Config) { c.RaftListen, c.Join = ":9190", "other:9190" }
	)
	clientAuth := func(auth string) change {
		return func(c *Config) { c.TLS.ClientAuth, c.TLS.ClientCA = auth, "ca.pem" }
	}
	for name, tc := range map[string]struct {
		changes []change
		remedy  string // empty: it starts
	}{
		"loopback":                {[]change{kafkaTLS, kafkaCertificate}, ""},
		"Kafka without TLS":       {[]change{everywhere}, ""},
		"clear text":              {[]change{kafkaTLS, everywhere}, "set --tls-cert and --tls-key, or"},
		"TLS":                     {[]change{kafkaTLS, everywhere, clientTLS}, ""},
		"optional TLS":            {[]change{kafkaTLS, everywhere, clientTLS, func(c *Config) { c.TLS.Mode = "optional" }}, "set --tls-mode required, or"},
		"neither":                 {[]change{kafkaTLS, kafkaCertificate, everywhere}, "--tls-key, and --tls-client-auth required"},
		"no certificate":          {[]change{kafkaTLS, kafkaCertificate, everywhere, clientTLS}, "set --tls-client-auth required"},
		"optional certificate":    {[]change{kafkaTLS, kafkaCertificate, everywhere, clientTLS, clientAuth("requested")}, "--clients-insecure"},
		"certificate":             {[]change{kafkaTLS, kafkaCertificate, everywhere, clientTLS, clientAuth("required")}, ""},
		"clients behind a mesh":   {[]change{kafkaTLS, kafkaCertificate, everywhere, func(c *Config) { c.TLS.Insecure = true }}, ""},
		"HTTP":                    {[]change{openHTTP}, "set --http-token-file, or restrict access to the port and set --http-insecure"},
		"HTTP without key search": {[]change{openHTTP, func(c *Config) { c.HTTPAccess.KeySearch = false }}, "--http-token-file"},
		"HTTP with a token":       {[]change{openHTTP, func(c *Config) { c.HTTPAccess.TokenFile = "token" }}, ""},
		"HTTP behind a mesh":      {[]change{openHTTP, func(c *Config) { c.HTTPAccess.Insecure = true }}, ""},
		"peers":                   {[]change{openPeers}, "--peer-insecure"},
		"another port's flags":    {[]change{openPeers, func(c *Config) { c.HTTPAccess.Insecure, c.TLS.Insecure = true, true }}, "--peer-insecure"},
	} {
		cfg := DefaultConfig()
		cfg.DataDir, cfg.KafkaBrokers = filepath.Join(t.TempDir(), "data"), []string{"kafka:9092"}
		cfg.Listen = cfg.DefaultListen()
		for _, apply := range tc.changes {
			apply(&cfg)
		}
		if err := cfg.ValidateStart(); tc.remedy == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, tc.remedy, name)
		}
	}
}

// An operator who prepares an upgrade learns all that must change at once.
func TestCheckNamesEachRefusal(t *testing.T) {
	cfg := DefaultConfig()
	cfg.DataDir, cfg.Listen = t.TempDir(), ":9192"
	cfg.HTTP = ":9191"
	cfg.Security = Security{Protocol: "SASL_SSL", OAuthTokenFile: filepath.Join(cfg.DataDir, "token")}
	require.NoError(t, os.WriteFile(cfg.Security.OAuthTokenFile, nil, 0o600))
	require.NoError(t, os.Chmod(cfg.Security.OAuthTokenFile, 0o666))
	require.NoError(t, os.Chmod(cfg.DataDir, 0o755))
	findings := cfg.startFindings()
	require.Len(t, findings, 4)
	for i, key := range []string{"listen", "http", "data-dir", "kafka-sasl-oauth-token-file"} {
		require.False(t, findings[i].OK)
		require.Contains(t, findings[i].Text, "will not start: --"+key+": ")
	}
}
