package principal

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// keywords are the attributes that have a name in RFC 2253; others are written as their numbers.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is decoded as an ASN.1 SET: encoding/asn1 goes by the suffix of the type's name.
type attributeSET []attribute

// maxName bounds the length of a distinguished name, in bytes.
const maxName = 4096

var errText = errors.New("the certificate's name has line breaks, control characters or letters in an old encoding")

// Name formats a DER subject as Java, and so Kafka, does: by RFC 2253, with the last attribute first.
func Name(subject []byte) (string, error) {
	var sets []attributeSET
	if rest, err := asn1.Unmarshal(subject, &sets); err != nil || len(rest) > 0 {
		return "", errors.New("cannot decode the certificate's name")
	}
	var out strings.Builder
	for _, set := range slices.Backward(sets) {
		for j, a := range set {
			switch {
			case j > 0:
				out.WriteByte('+')
			case out.Len() > 0:
				out.WriteByte(',')
			}
			if err := a.write(&out); err != nil {
				return "", err
			}
		}
		if out.Len() > maxName {
			return "", fmt.Errorf("the certificate's name has more than %d bytes", maxName)
		}
	}
	return out.String(), nil
}

func (a *attribute) write(out *strings.Builder) error {
	oid := a.Type.String()
	keyword, known := keywords[oid]
	if !known {
		out.WriteString(oid + "=#" + hex.EncodeToString(a.Value.FullBytes))
		return nil
	}
	text := string(a.Value.Bytes)
	switch {
	case a.Value.Class != asn1.ClassUniversal, !utf8.ValidString(text), strings.ContainsFunc(text, isControlOrNewline):
		return errText
	case a.Value.Tag == asn1.TagUTF8String, a.Value.Tag == asn1.TagPrintableString, a.Value.Tag == asn1.TagIA5String, a.Value.Tag == asn1.TagT61String:
	default:
		return errText
	}
	out.WriteString(keyword + "=")
	first, last := len(text)-len(strings.TrimLeft(text, " ")), len(strings.TrimRight(text, " "))
	for i := range len(text) {
		if strings.IndexByte(`,=+<>#;"\`, text[i]) >= 0 || i < first || i >= last {
			out.WriteByte('\\')
		}
		out.WriteByte(text[i])
	}
	return nil
}

// isControlOrNewline reports whether r is a control character or ends a line in Java's regular expressions. On names without such
// characters, Java and Go agree on the meaning of a dot and a dollar sign.
func isControlOrNewline(r rune) bool { return unicode.IsControl(r) || r == '\u2028' || r == '\u2029' }
