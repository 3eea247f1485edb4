// Package topicregex has the subscriptions by regex of the consumer protocol (KIP-848): their syntax, and the tagged field in which a
// gateway passes the coordinator the topics that a regex matches for its client.
package topicregex

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
)

const (
	maxLength = 1<<15 - 1 // bytes, as of any string in Kafka's protocol
	maxSize   = 100_000   // instructions: a short regex with counted repetitions compiles to millions
)

// Check returns Kafka's message for a regex that does not compile, or "".
func Check(regex string) string {
	code := syntax.ErrLarge
	if len(regex) <= maxLength {
		parsed, err := syntax.Parse(regex, syntax.Perl)
		if err == nil && size(parsed) <= maxSize {
			return ""
		}
		if bad, ok := errors.AsType[*syntax.Error](err); ok {
			code = bad.Code
		}
	}
	// The message has to fit into a string of the protocol too.
	return fmt.Sprintf("SubscribedTopicRegex `%.4000s` is not a valid regular expression: %s.", regex, code)
}

func size(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += size(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(1, re.Min, re.Max)
	}
	return n
}

// Match returns the names that a regex matches as a whole, in their order; none if [Check] refuses the regex.
func Match(regex string, names []string) (matched []string) {
	if Check(regex) != "" {
		return nil
	}
	re, err := regexp.Compile(regex)
	if err != nil {
		return nil
	}
	re.Longest() // anchors around the regex would become text after an open \Q
	for _, name := range names {
		if at := re.FindStringIndex(name); at != nil && at[0] == 0 && at[1] == len(name) {
			matched = append(matched, name)
		}
	}
	return matched
}
