package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnused marks a warning: a file was loaded, but one of its blocks is ignored.
var ErrUnused = errors.New("is not used")

// bundle is the contents of a PEM file.
type bundle struct {
	certs      []*x509.Certificate
	certBlocks []block // parallel to certs
	keys       []block
	unused     []error
	parseErr   error // the error of the first block that cannot be parsed
}

func (b *bundle) ignore(unused *block, why string) {
	b.unused = append(b.unused, unused.errorf("the %s %w: %s", unused.kind, ErrUnused, why))
}

// skip records a block that cannot be parsed. That is only a warning if the rest of the file suffices: a daemon that has run with the
// file must start with it after an upgrade.
func (b *bundle) skip(parseErr error) {
	b.parseErr = cmp.Or(b.parseErr, parseErr)
	b.unused = append(b.unused, fmt.Errorf("%w; the block %w", parseErr, ErrUnused))
}

func readBundle(path string) (*bundle, error) {
	blocks, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	out := new(bundle)
	for _, b := range blocks {
		switch {
		case b.parseErr != nil:
			out.skip(b.parseErr)
		case b.commented:
			out.ignore(&b, "it is commented out")
		case b.kind == "CERTIFICATE", b.kind == "X509 CERTIFICATE":
			cert, err := x509.ParseCertificate(b.der)
			if err != nil {
				out.skip(b.errorf("cannot parse the certificate (%w): replace or remove it", err))
				continue
			}
			out.certs, out.certBlocks = append(out.certs, cert), append(out.certBlocks, b)
		case strings.HasSuffix(b.kind, "PRIVATE KEY"):
			out.keys = append(out.keys, b)
		case b.kind == "EC PARAMETERS": // OpenSSL writes them before a key, which names its curve again
		case b.kind == "DH PARAMETERS":
			out.ignore(&b, "no supported cipher suite needs them")
		default:
			out.skip(foreignBlock(&b))
		}
	}
	return out, nil
}

// readCertificates reads a file that must have a certificate.
func readCertificates(path string) (*bundle, error) {
	b, err := readBundle(path)
	switch {
	case err != nil:
		return nil, err
	case len(b.certs) > 0:
		return b, nil
	case b.parseErr != nil:
		return nil, b.parseErr
	case len(b.keys) > 0:
		return nil, fmt.Errorf("%s holds no certificate in PEM, only a private key", path)
	}
	return nil, fmt.Errorf("%s holds no certificate in PEM", path)
}

// ReadLeaf returns the end-entity certificate of a file whose key is not at hand: the first one that is no CA, or else the first
// one that has issued no other one there.
func ReadLeaf(path string) (*x509.Certificate, error) {
	b, err := readCertificates(path)
	if err != nil {
		return nil, err
	}
	if at := slices.IndexFunc(b.certs, func(c *x509.Certificate) bool { return !c.IsCA && c.Version >= 3 }); at >= 0 {
		return b.certs[at], nil
	}
	at := slices.IndexFunc(b.certs, func(c *x509.Certificate) bool {
		return !slices.ContainsFunc(b.certs, func(other *x509.Certificate) bool { return !other.Equal(c) && issued(c, other) })
	})
	return b.certs[max(at, 0)], nil
}

func issued(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(issuer) == nil
}

// readPool returns all certificates of a file, and warnings about its other blocks.
func readPool(path string) (pool *x509.CertPool, unused []error, err error) {
	b, err := readCertificates(path)
	if err != nil {
		return nil, nil, err
	}
	pool = x509.NewCertPool()
	for _, cert := range b.certs {
		pool.AddCert(cert)
	}
	for _, key := range b.keys {
		b.ignore(&key, "a file of CAs needs no key")
	}
	return pool, b.unused, nil
}

// ReadWholePair reads a certificate and its key once. Unlike [NewPair], it refuses a chain with a damaged block, as in a half-written file.
func ReadWholePair(certPath, keyPath string) (*tls.Certificate, error) {
	if err := Guarded(keyPath); err != nil {
		return nil, err
	}
	chain, err := readCertificates(certPath)
	if err != nil {
		return nil, err
	}
	if chain.parseErr != nil {
		return nil, chain.parseErr
	}
	pair, _, err := ReadPair(certPath, keyPath)
	return pair, err
}

// ReadPair returns the certificate of a key with its chain, and warnings about the other blocks of both files, which may be one.
func ReadPair(certPath, keyPath string) (pair *tls.Certificate, unused []error, err error) {
	chain, err := readCertificates(certPath)
	if err != nil {
		return nil, nil, err
	}
	keys, err := readBundle(keyPath)
	switch {
	case err != nil:
		return nil, nil, err
	case len(keys.keys) == 0:
		return nil, nil, cmp.Or(keys.parseErr, fmt.Errorf("%s holds no private key in PEM", keyPath))
	}
	for _, other := range keys.keys[1:] {
		keys.ignore(&other, "only the first private key is read")
	}
	key, err := parseKey(&keys.keys[0])
	if err != nil {
		return nil, nil, err
	}
	public, _ := key.Public().(interface{ Equal(crypto.PublicKey) bool }) // all keys of the standard library have it
	leaf := slices.IndexFunc(chain.certs, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if leaf < 0 && chain.parseErr != nil {
		return nil, nil, chain.parseErr
	}
	if leaf < 0 {
		return nil, nil, fmt.Errorf("no certificate in %s belongs to the key in %s: the private key does not match any public key", certPath, keyPath)
	}
	pair = &tls.Certificate{PrivateKey: key, Leaf: chain.certs[leaf], Certificate: chainFrom(chain.certs, leaf)}
	if certPath == keyPath {
		return pair, keys.unused, nil
	}
	for _, other := range chain.keys {
		if !bytes.Equal(other.der, keys.keys[0].der) {
			chain.ignore(&other, "the key is read from "+keyPath)
		}
	}
	for i, cert := range keys.certs {
		if !slices.ContainsFunc(chain.certs, cert.Equal) {
			keys.ignore(&keys.certBlocks[i], "the chain is read from "+certPath)
		}
	}
	return pair, append(chain.unused, keys.unused...), nil
}

// chainFrom puts the leaf first and each issuer after its certificate, as TLS 1.2 demands. The others follow. A converted key
// store has its CA twice, which is sent once.
func chainFrom(certs []*x509.Certificate, leaf int) (chain [][]byte) {
	rest := slices.Clone(certs)
	for next := leaf; len(rest) > 0; {
		last := rest[next]
		chain, rest = append(chain, last.Raw), slices.DeleteFunc(rest, last.Equal)
		next = max(0, slices.IndexFunc(rest, func(c *x509.Certificate) bool { return issued(c, last) }))
	}
	return chain
}

func parseKey(b *block) (crypto.Signer, error) {
	switch {
	case b.encrypted:
		return nil, b.errorf("the private key is encrypted: decrypt it with `openssl pkey -in %s -out decrypted.key`, and chmod 600 the result", b.path)
	case b.kind == "OPENSSH PRIVATE KEY":
		return nil, b.errorf("the private key is in OpenSSH's format: convert a copy with `ssh-keygen -p -N '' -m PKCS8 -f COPY`")
	}
	// Tools do not agree on the labels, so each encoding is tried.
	if key, err := x509.ParsePKCS1PrivateKey(b.der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(b.der); err == nil {
		return key, nil
	}
	key, _ := x509.ParsePKCS8PrivateKey(b.der) // its error would only be about the last of three attempts
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, b.errorf("the private key is damaged, or is not RSA, ECDSA on a named NIST curve, or Ed25519")
}
