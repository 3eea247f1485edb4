// Package topicregex has the subscriptions by regex of the consumer protocol (KIP-848): their syntax, and the tagged field in which a
// gateway passes the coordinator the topics that a regex matches for its client.
package topicregex

import (
	"errors"
	"fmt"
	"regexp/syntax"
)

const (
	maxLength = 1<<15 - 1 // bytes, as of any string in Kafka's protocol
	maxSize   = 100_000   // instructions: a short regex with counted repetitions compiles to millions
	// The instructions that matching may visit: some for any list of names, and some for each byte of it.
	baseSteps, stepsPerByte = 20_000_000, 500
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
	return message(regex, code)
}

// message has to fit into a string of the protocol too.
func message(regex string, code syntax.ErrorCode) string {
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

// Match returns the names that a regex matches as a whole, in their order. It returns the message for the client instead if [Check]
// refuses the regex, or if it takes too many steps for these names.
func Match(regex string, names []string) (matched []string, refusal string) {
	if refusal = Check(regex); refusal != "" {
		return nil, refusal
	}
	parsed, _ := syntax.Parse(regex, syntax.Perl) // as in Check
	prog, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, message(regex, syntax.ErrInternalError)
	}
	m, allowed := newMatcher(prog), baseSteps
	for _, name := range names {
		if m.matches(name) {
			matched = append(matched, name)
		}
		if allowed += stepsPerByte * len(name); m.steps > allowed {
			return nil, message(regex, "it is too costly to match")
		}
	}
	return matched, ""
}
