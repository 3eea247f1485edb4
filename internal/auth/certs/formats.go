package certs

import (
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"
)

// The first bytes of ASN.1 files: a sequence with its length, and then the first field.
var (
	sequence = regexp.MustCompile(`^30(80|81..|82....|83......|[0-7].)`)
	pkcs12   = regexp.MustCompile(sequence.String() + `020103`)                                 // version 3
	pkcs7    = regexp.MustCompile(sequence.String() + `06092a864886f70d010702`)                 // signedData
	derKey   = regexp.MustCompile(sequence.String() + `(02010[01]|30..06092a864886f70d01050d)`) // version 0 or 1; PBES2
)

// otherFormat names the format of a file without PEM blocks and how to convert it, as the rest of a sentence; "" for an unknown format.
func otherFormat(path, raw string) string {
	const keyStore = "is a Java key store (%s), not PEM: convert it with " +
		"`keytool -importkeystore -srckeystore %s -destkeystore store.p12 -deststoretype PKCS12`, and then %s"
	head, text := fmt.Sprintf("%.24x", raw), strings.TrimSpace(plainText.Replace(raw))
	switch {
	case text == "":
		return "is empty"
	case isUTF16(raw):
		return "is in UTF-16: save it as UTF-8"
	case strings.HasPrefix(head, "feedfeed"):
		return fmt.Sprintf(keyStore, "JKS", path, fromPKCS12("store.p12"))
	case strings.HasPrefix(head, "cececece"):
		return fmt.Sprintf(keyStore, "JCEKS", path, fromPKCS12("store.p12"))
	case pkcs12.MatchString(head):
		return "is a PKCS#12 key store, not PEM: convert it with " + fromPKCS12(path)
	case pkcs7.MatchString(head):
		return fmt.Sprintf("is a PKCS#7 bundle, not PEM: convert it with `openssl pkcs7 -inform DER -in %s -print_certs -out converted.pem`", path)
	case derKey.MatchString(head):
		return fmt.Sprintf("is a key in DER, not PEM: convert it with `openssl pkey -inform DER -in %s -out converted.key`", path)
	case isDERCertificate(raw):
		return fmt.Sprintf("is a certificate in DER, not PEM: convert it with `openssl x509 -inform DER -in %s -out converted.pem`", path)
	case strings.HasPrefix(text, "LS0tLS1CRUdJTi"): // -----BEGIN, as a Kubernetes manifest has it
		return fmt.Sprintf("is PEM encoded in base64 once more: decode it with `base64 -d %s`", path)
	case strings.HasPrefix(text, "MI") && !strayLine.MatchString(text):
		return "is base64 without the BEGIN and END lines of PEM: add them"
	}
	return ""
}

func fromPKCS12(path string) string {
	return fmt.Sprintf("`openssl pkcs12 -in %[1]s -nokeys -out converted.pem` and, for a key, `openssl pkcs12 -in %[1]s -nodes -nocerts -out converted.key`", path)
}

func isDERCertificate(raw string) bool {
	_, err := x509.ParseCertificates([]byte(raw))
	return err == nil
}

// isUTF16 recognizes a byte order mark, or an ASCII character in the first two code units.
func isUTF16(raw string) bool {
	if strings.HasPrefix(raw, "\xff\xfe") || strings.HasPrefix(raw, "\xfe\xff") {
		return true
	}
	return len(raw) >= 4 && (raw[0] == 0) == (raw[2] == 0) && (raw[1] == 0) == (raw[3] == 0) && (raw[0] == 0) != (raw[1] == 0)
}

// foreignBlock returns the error for a block that is neither a certificate nor a key.
func foreignBlock(b *block) error {
	switch b.kind {
	case "TRUSTED CERTIFICATE":
		return b.errorf("a TRUSTED CERTIFICATE has OpenSSL's trust settings, which are not supported: convert each such block with `openssl x509`")
	case "PKCS7", "PKCS #7 SIGNED DATA", "CMS":
		return b.errorf("this is a PKCS#7 bundle: convert it with `openssl pkcs7 -in %s -print_certs -out converted.pem`", b.path)
	case "X509 CRL":
		return b.errorf("certificate revocation lists are not supported: remove the block")
	case "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST":
		return b.errorf("this is a certificate signing request: replace it with the certificate that the CA has issued, or remove it")
	}
	return b.errorf("the %s is neither a certificate nor a private key: remove the block", b.kind)
}
