package peer

import (
	"crypto/tls"
	"net"
)

// serverTLS is the accepting side's configuration: it requires a client certificate of the CA.
func (p *Port) serverTLS() *tls.Config {
	c := p.cfg.TLS().Clone()
	c.ClientAuth = tls.RequireAndVerifyClientCert
	c.MinVersion = max(c.MinVersion, tls.VersionTLS12)
	return c
}

// clientTLS is the dialling side's configuration.
func (d *Dialer) clientTLS(addr string) *tls.Config {
	c := d.TLS.Clone()
	c.MinVersion = max(c.MinVersion, tls.VersionTLS12)
	if c.ServerName == "" {
		c.ServerName, _, _ = net.SplitHostPort(addr)
	}
	return c
}
