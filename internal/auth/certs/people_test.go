package certs

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/testca"
)

const bom = "\ufeff"

// sample is a certificate with its key and its CA, in PEM.
type sample struct{ cert, key, ca string }

func newSample(t testing.TB) sample {
	a, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := a.Issue("test")
	require.NoError(t, err)
	read := func(path string) string {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(b)
	}
	return sample{read(files.Cert), read(files.Key), read(a.File)}
}

func save(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func der(text string) []byte {
	b, _ := pem.Decode([]byte(text))
	return b.Bytes
}

func armour(kind string, body []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: body}))
}

func utf16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func TestPEMAsPeopleSaveIt(t *testing.T) {
	s, other := newSample(t), newSample(t)
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(s.ca + other.ca))
	lineEnds := func(with string) func(string) string {
		return func(text string) string { return strings.ReplaceAll(text, "\n", with) }
	}
	for name, edit := range map[string]func(string) string{
		"byte order mark":  func(text string) string { return bom + text },
		"no last newline":  strings.TrimSpace,
		"bag attributes":   func(text string) string { return "Bag Attributes\n    friendlyName: Zo\xeb\nsubject=CN = a\n" + text },
		"quoted":           func(text string) string { return `"` + text + `"` },
		"CRLF":             lineEnds("\r\n"),
		"CR":               lineEnds("\r"),
		"indented":         lineEnds("\n    "),
		"trailing spaces":  lineEnds(" \u00a0\n"),
		"one line":         lineEnds(" "),
		"escaped newlines": lineEnds(`\n`),
	} {
		t.Run(name, func(t *testing.T) {
			a, err := NewAuthorities(save(t, edit(s.ca)+edit(other.ca)), func(err error) { t.Error(err) })
			require.NoError(t, err)
			require.True(t, want.Equal(a.Pool()), "both CAs")
			p, err := NewPair(save(t, edit(s.cert)+edit(s.ca)), save(t, edit(s.key)), func(err error) { t.Error(err) })
			require.NoError(t, err)
			require.Equal(t, [][]byte{der(s.cert), der(s.ca)}, p.Certificate().Certificate)
		})
	}
}

func TestTheCertificateOfTheKeyComesFirst(t *testing.T) {
	s, other := newSample(t), newSample(t)
	all := save(t, other.cert+s.ca+armour("EC PARAMETERS", []byte{6, 0})+s.key+s.cert+s.ca)
	p, err := NewPair(all, all, func(err error) { t.Error(err) })
	require.NoError(t, err)
	require.Equal(t, [][]byte{der(s.cert), der(s.ca), der(other.cert)}, p.Certificate().Certificate)
	require.Equal(t, der(s.cert), p.Certificate().Leaf.Raw)
}

func TestACertificateInACommentIsNotTrusted(t *testing.T) {
	s, other := newSample(t), newSample(t)
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(s.ca))
	for _, disabled := range []string{"#" + other.ca, "# " + strings.ReplaceAll(other.ca, "\n", "\n# ") + "\n", "# paste from -----BEGIN CERTIFICATE----- on\n"} {
		var report []error
		a, err := NewAuthorities(save(t, disabled+s.ca), func(err error) { report = append(report, err) })
		require.NoError(t, err)
		require.True(t, want.Equal(a.Pool()))
		require.Len(t, report, 1)
		require.ErrorContains(t, report[0], "line 1")
	}
}

func TestUnusedBlocksAreReported(t *testing.T) {
	s := newSample(t)
	var report []string
	tell := func(err error) { report = append(report, err.Error()) }
	_, err := NewAuthorities(save(t, s.key+s.ca), tell)
	require.NoError(t, err)
	_, err = NewPair(save(t, s.cert), save(t, s.ca+s.cert+s.key), tell)
	require.NoError(t, err)
	require.Len(t, report, 2)
	require.Regexp(t, "line 1: .*PRIVATE KEY is not used", report[0])
	require.Regexp(t, "line 1: .*CERTIFICATE is not used", report[1])
}

func TestNoBlockOfABundleIsSkipped(t *testing.T) {
	s, other := newSample(t), newSample(t)
	lines := strings.SplitAfter(other.ca, "\n")
	for name, c := range map[string]struct{ text, want string }{
		"no END line":      {strings.Join(lines[:3], ""), "no END line"},
		"no BEGIN line":    {strings.Join(lines[1:], ""), "damaged"},
		"a line is lost":   {lines[0] + strings.Join(lines[2:], ""), "cannot parse"},
		"not base64":       {lines[0] + "!" + strings.Join(lines[1:], ""), "base64"},
		"typographic dash": {strings.ReplaceAll(other.ca, "-----", "\u2014\u2013"), "damaged"},
		"quoted in a mail": {"> " + other.ca, "text before"},
		"UTF-16":           {utf16(other.ca), "UTF-8"},
		"DER":              {string(der(other.ca)) + "\n", "DER"},
		"trust settings":   {armour("TRUSTED CERTIFICATE", der(other.ca)), "openssl x509"},
		"PKCS#7":           {armour("PKCS7", []byte{1}), "openssl pkcs7"},
		"revocation list":  {armour("X509 CRL", []byte{1}), "revocation"},
		"signing request":  {armour("CERTIFICATE REQUEST", []byte{1}), "signing request"},
		"unknown":          {armour("PUBLIC KEY", []byte{1}), "PUBLIC KEY"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := NewPair(save(t, s.ca+c.text), save(t, s.key), nil)
			require.ErrorContains(t, err, c.want, "it may be the key's certificate")
			for _, text := range []string{c.text + s.cert, s.cert + c.text} {
				path, report := save(t, text), []error(nil)
				tell := func(err error) { report = append(report, err) }
				_, err := NewAuthorities(path, tell)
				require.NoError(t, err, "v0.2.0 starts with this file")
				_, err = NewPair(path, save(t, s.key), tell)
				require.NoError(t, err)
				require.Len(t, report, 2)
				for _, warning := range report {
					require.ErrorIs(t, warning, ErrUnused)
					require.ErrorContains(t, warning, c.want)
					require.ErrorContains(t, warning, path)
				}
			}
		})
	}
}

func TestOtherFormatsAreNamedWithTheirConversion(t *testing.T) {
	s := newSample(t)
	for text, want := range map[string]string{
		"\xfe\xed\xfe\xed\x00\x00\x00\x02":                             "JKS.*keytool -importkeystore",
		"\xce\xce\xce\xce\x00\x00\x00\x02":                             "JCEKS.*keytool -importkeystore",
		"\x30\x82\x09\x00\x02\x01\x03\x30\x82":                         "PKCS#12.*openssl pkcs12",
		"\x30\x80\x02\x01\x03\x30\x80":                                 "PKCS#12.*openssl pkcs12",
		"\x30\x82\x03\x00\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02": "PKCS#7.*openssl pkcs7 -inform DER",
		string(der(s.cert)):                                            "DER.*openssl x509 -inform DER",
		string(der(s.key)):                                             "DER.*openssl pkey -inform DER",
		utf16(s.cert):                                                  "UTF-16.*UTF-8",
		base64.StdEncoding.EncodeToString([]byte(s.cert)):              "base64 -d",
		base64.StdEncoding.EncodeToString(der(s.cert)):                 "BEGIN and END",
		"": "is empty",
	} {
		path := save(t, text)
		_, asCA := NewAuthorities(path, nil)
		_, asCert := NewPair(path, save(t, s.key), nil)
		_, asKey := NewPair(save(t, s.cert), path, nil)
		for _, err := range []error{asCA, asCert, asKey} {
			require.ErrorContains(t, err, path)
			require.Regexp(t, want, err.Error())
		}
	}
}

func TestSecondKeyIsNamed(t *testing.T) {
	s, report := newSample(t), []error(nil)
	_, err := NewPair(save(t, s.cert), save(t, s.key+newSample(t).key), func(err error) { report = append(report, err) })
	require.NoError(t, err)
	require.Len(t, report, 1)
	require.ErrorContains(t, report[0], "only the first private key")
}

func TestUnusableKeys(t *testing.T) {
	s, other := newSample(t), newSample(t)
	headers := map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00"}
	traditional := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Headers: headers, Bytes: []byte{1}}))
	for key, want := range map[string]string{
		armour("ENCRYPTED PRIVATE KEY", []byte{1}): "encrypted.*openssl pkey",
		traditional:                              "encrypted.*openssl pkey",
		armour("OPENSSH PRIVATE KEY", []byte{1}): "OpenSSH.*ssh-keygen",
		armour("DSA PRIVATE KEY", []byte{1}):     "RSA, ECDSA",
		other.key:                                "no certificate in .* belongs to the key",
		s.cert:                                   "holds no private key",
	} {
		_, err := NewPair(save(t, s.cert), save(t, key), nil)
		require.Error(t, err)
		require.Regexp(t, want, err.Error())
		require.NotContains(t, err.Error(), strings.Split(key, "\n")[1])
	}
}

// FuzzBundle: a bundle that is accepted has every certificate that the standard library finds in it.
func FuzzBundle(f *testing.F) {
	s := newSample(f)
	for _, seed := range []string{s.ca + s.cert, bom + s.ca + s.key, "#" + s.ca + s.cert, s.ca[:100] + s.cert} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		path := save(t, text)
		a, err := NewAuthorities(path, nil)
		if err != nil {
			return
		}
		both := a.Pool().Clone()
		both.AppendCertsFromPEM([]byte(text))
		require.True(t, both.Equal(a.Pool()))
	})
}

func TestLeafWithoutItsKey(t *testing.T) {
	s := newSample(t)
	for _, text := range []string{s.cert, s.cert + s.ca, bom + s.key + s.ca + s.cert, newSample(t).ca + s.cert} {
		leaf, err := ReadLeaf(save(t, text))
		require.NoError(t, err)
		require.Equal(t, der(s.cert), leaf.Raw)
	}
}
