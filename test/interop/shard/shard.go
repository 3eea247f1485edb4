// Package shard divides the rows of a long suite among several jobs.
package shard

import (
	"errors"
	"fmt"
)

// A Shard is every n-th row of a suite, and a flag.Value of the form 2/8. The zero value and the empty text mean all rows.
type Shard struct{ number, of int }

// Has reports whether a row, counted from 0, is in the shard.
func (s *Shard) Has(row int) bool { return s.of == 0 || row%s.of+1 == s.number }

func (s *Shard) String() string {
	if s.of == 0 {
		return ""
	}
	return fmt.Sprint(s.number, "/", s.of)
}

// Set returns an error unless text is empty, or I/N with I from 1 to N.
func (s *Shard) Set(text string) error {
	*s = Shard{}
	if text == "" {
		return nil
	}
	_, err := fmt.Sscanf(text, "%d/%d", &s.number, &s.of)
	if err != nil || s.number < 1 || s.number > s.of || s.String() != text {
		return errors.New("want I/N with I from 1 to N, such as 2/8")
	}
	return nil
}
