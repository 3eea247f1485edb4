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

// NewSecret reads it; lax and told are those of [NewPair].
func NewSecret(path string, lax bool, told func(error)) (*Secret, error) {
	s := &Secret{}
	s.paths, s.told = []string{path}, told
	s.read = func() (string, error) {
		if err := Guarded(path); err != nil && !lax {
			return "", err
		}
		return ReadSecret(path)
	}
	return s, s.first()
}

// Value returns the newest one that could be read.
func (s *Secret) Value() string { return s.load() }

// blankEnd leaves spaces in the secret's own line alone: a password may end in one.
var blankEnd = regexp.MustCompile(`[\r\n]\s*$`)

// ReadSecret returns what a file holds, without a byte order mark, the last newline and blank lines after it. No error has a part of it.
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
