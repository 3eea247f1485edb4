package certs

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode"
)

// maxPEMBytes bounds a file with certificates or a key, which may name a device. A system's CA bundle has about 200 KiB.
const maxPEMBytes = 16 << 20

// block is one PEM block of a file.
type block struct {
	path      string
	line      int
	kind      string // the label, such as CERTIFICATE
	der       []byte // nil if the block is encrypted or commented out
	encrypted bool
	commented bool
	parseErr  error // why it cannot be read
}

func (b *block) errorf(format string, args ...any) error {
	return fmt.Errorf("%s, line %d: %w", b.path, b.line, fmt.Errorf(format, args...))
}

var (
	beginLine = regexp.MustCompile(`-----BEGIN ([A-Z0-9 #.]{1,64})-----`)
	// strayLine finds the remains of a BEGIN or END line between blocks.
	strayLine = regexp.MustCompile(`-----(BEGIN|END)|\b(BEGIN|END) ([A-Z0-9]+ )?(CERTIFICATE|PRIVATE KEY)`)
	// plainText undoes the changes that editors, shells and JSON make to line ends. Each file of a concatenation may bring a byte order mark.
	plainText = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n", `\r\n`, "\v", `\n`, "\v")
)

// readFile returns the contents of a file of at most limit bytes.
func readFile(path string, limit int64) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return "", err
	}
	if int64(len(b)) > limit {
		return "", fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return string(b), nil
}

// readPEM returns all blocks of a file, also those that cannot be read, which package encoding/pem would skip.
// Text between blocks is ignored. No error quotes the contents.
func readPEM(path string) ([]block, error) {
	raw, err := readFile(path, maxPEMBytes)
	if err != nil {
		return nil, err
	}
	if !beginLine.MatchString(raw) {
		if format := otherFormat(path, raw); format != "" {
			return nil, fmt.Errorf("%s %s", path, format)
		}
	}
	var blocks []block
	for text, line := plainText.Replace(raw), 1; ; {
		at := beginLine.FindStringSubmatchIndex(text)
		if at == nil {
			return append(blocks, damagedIn(path, line, text)...), nil
		}
		before := text[:at[0]]
		blocks = append(blocks, damagedIn(path, line, before)...)
		b := block{path: path, line: line + strings.Count(before, "\n"), kind: text[at[2]:at[3]]}
		indent := strings.TrimFunc(before[strings.LastIndexAny(before, "\n\v")+1:], isPadding)
		body, rest, ended := strings.Cut(text[at[1]:], "-----END "+b.kind+"-----")
		ended = ended && !beginLine.MatchString(body)
		if !ended {
			body, rest = "", text[at[1]:]
		}
		switch {
		case strings.HasPrefix(indent, "#"):
			b.commented = true
		case indent != "":
			b.parseErr = b.errorf("there is text before the BEGIN of the %s: remove it, or the whole block", b.kind)
		case !ended:
			b.parseErr = b.errorf("the %s has no END line: copy it again", b.kind)
		case b.kind == "ENCRYPTED PRIVATE KEY" || strings.Contains(body, "4,ENCRYPTED"):
			b.encrypted = true
		default:
			b.der, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
			if err != nil {
				b.parseErr = b.errorf("the %s is not valid base64: copy it again", b.kind)
			}
		}
		blocks = append(blocks, b)
		text = rest
		line = b.line + strings.Count(body, "\n")
	}
}

func isPadding(r rune) bool { return unicode.IsSpace(r) || r == 0 || r == '"' || r == '\'' }

// damagedIn returns the first block in another form that the text between blocks holds, if any. The text begins in the given line.
func damagedIn(path string, line int, text string) []block {
	for l := range strings.SplitSeq(text, "\n") {
		at := block{path: path, line: line}
		switch {
		case strings.HasPrefix(strings.TrimSpace(l), "#"):
		case strings.Contains(l, "B\x00E\x00G\x00I\x00N"):
			at.parseErr = at.errorf("this part is in UTF-16: save it as UTF-8")
		case strings.Contains(l, "\x30\x82"): // an ASN.1 sequence of 256 bytes or more
			at.parseErr = at.errorf("this part is binary, probably DER: convert it with `openssl x509 -inform DER` before you append it")
		case strayLine.MatchString(l):
			at.parseErr = at.errorf("a block is damaged: it needs a BEGIN and an END line, each between five plain dashes")
		}
		if at.parseErr != nil {
			return []block{at}
		}
		line++
	}
	return nil
}
