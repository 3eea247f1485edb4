package certs

import (
	"fmt"
	"regexp"
	"strings"
)

// maxSecretBytes bounds a file with a secret, which may name a device.
const maxSecretBytes = 64 << 10

// Secret is a password or a token that a file holds.
type Secret struct{ file[string] }

// NewSecret reads a secret, unless others can write its file. report is as for [NewPair].
func NewSecret(path string, report func(error)) (*Secret, error) {
	s := &Secret{}
	s.paths, s.report = []string{path}, report
	s.read = func() (string, error) {
		if err := Guarded(path); err != nil {
			return "", err
		}
		return ReadSecret(path)
	}
	return s, s.loadFirst()
}

// Value returns the secret that was last read successfully.
func (s *Secret) Value() string { return s.load() }

// blankEnd leaves spaces in the secret's own line alone: a password may end in one.
var blankEnd = regexp.MustCompile(`[\r\n]\s*$`)

// ReadSecret returns a file's contents without a byte order mark, the last newline and blank lines after it. No error quotes the
// contents.
func ReadSecret(path string) (string, error) {
	s, err := readFile(path, maxSecretBytes)
	if err != nil {
		return "", err
	}
	if s = strings.TrimPrefix(s, "\ufeff"); isUTF16(s) {
		return "", fmt.Errorf("%s is in UTF-16: save it as UTF-8", path)
	}
	s = blankEnd.ReplaceAllString(s, "")
	if s == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return s, nil
}
