package peer

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// Names selects the certificates that the port accepts, as a CA often signs client certificates too.
type Names struct {
	// Known returns the hosts of the members, and the other permitted names. all is false while the members are not known.
	Known func() (names []string, all bool)
}

// checkCertificate decides whether a certificate that the CA has signed names a permitted peer.
func (p *Port) checkCertificate(c *Conn, kind Kind, cert *x509.Certificate) (Status, string) {
	if cert == nil || p.cfg.Names == nil {
		return StatusOK, ""
	}
	known, all := p.cfg.Names.Known()
	if slices.ContainsFunc(known, func(name string) bool { return hasName(cert, name) }) {
		return StatusOK, ""
	}
	reason := fmt.Sprintf("the certificate of %s names no member of the cluster; if it may change the cluster, --peer-tls-names takes its name", certificateName(cert))
	switch {
	case all:
		return StatusName, reason
	case kind == Admin:
		c.unnamed = true
		return StatusOK, ""
	}
	return StatusNotReady, fmt.Sprintf("node %d does not know the members of the cluster yet", p.cfg.NodeID)
}

// hasName reports whether a certificate has the name as a host or, as is usual for people and programs, as its common name.
func hasName(cert *x509.Certificate, name string) bool {
	return name != "" && (cert.VerifyHostname(name) == nil || strings.EqualFold(cert.Subject.CommonName, name))
}

// certificateName names a certificate for the log.
func certificateName(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		names = []string{cert.Subject.String()}
	}
	const shown = 3
	if len(names) > shown {
		names = append(names[:shown], "…")
	}
	return fmt.Sprintf("%q", strings.Join(names, ", "))
}
