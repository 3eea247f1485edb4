package raftstore

import "strings"

// Sentence returns err with every prefix "raftstore: " removed from its text, for messages to operators. The result wraps err.
func Sentence(err error) error {
	text := strings.ReplaceAll(err.Error(), "raftstore: ", "")
	if text == err.Error() {
		return err
	}
	return &sentence{text, err}
}

type sentence struct {
	text string
	err  error
}

func (s *sentence) Error() string { return s.text }
func (s *sentence) Unwrap() error { return s.err }
