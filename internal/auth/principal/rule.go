package principal

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// rule is one mapping rule; the zero value is DEFAULT.
type rule struct {
	whole       *regexp.Regexp // the pattern, anchored at both ends
	pattern     *regexp.Regexp
	end         *regexp.Regexp // group 1 is where the pattern matches last
	replacement []piece
	convertCase func(string) string // for the suffix L or U; may be nil
}

// piece is a part of a replacement: literal text, or a capture group.
type piece struct {
	text  string
	group int // -1: text
}

func newRule(pattern, replacement string) (rule, error) {
	if err := checkJavaCompatible(pattern); err != nil {
		return rule{}, err
	}
	p, err := regexp.Compile(pattern)
	if err != nil {
		return rule{}, fmt.Errorf("invalid pattern: %w", err)
	}
	r := rule{pattern: p}
	for _, more := range []struct {
		to   **regexp.Regexp
		expr string
	}{{&r.whole, `\A(?:` + pattern + `)\z`}, {&r.end, `\A(?s:.*)(` + pattern + `)`}} {
		*more.to, err = regexp.Compile(more.expr)
		if err != nil {
			return rule{}, fmt.Errorf("invalid pattern: %w", err)
		}
	}
	r.replacement, err = parseReplacement(replacement, p)
	return r, err
}

// checkJavaCompatible refuses syntax that has different meanings in Go's regular expressions and in Java's, which brokers use.
func checkJavaCompatible(pattern string) error {
	class := false
	for i := 0; i < len(pattern); i++ {
		rest := pattern[i:]
		switch {
		case rest[0] == '\\' && len(rest) > 1:
			if strings.IndexByte("123456789vQ", rest[1]) >= 0 {
				return fmt.Errorf(`the pattern has \%c, which is not supported: Java's regular expressions read it differently`, rest[1])
			}
			i++
		case class && (rest[0] == '[' || strings.HasPrefix(rest, "&&")):
			return errors.New("the pattern has a nested character class, which is not supported")
		case rest[0] == '[':
			class = true
			if rest = strings.TrimPrefix(rest[1:], "^"); strings.HasPrefix(rest, "]") {
				return errors.New("the pattern has a character class that begins with ]: write \\]")
			}
		case rest[0] == ']':
			class = false
		case !class && strings.HasPrefix(rest, "(?"):
			if flags, _, _ := strings.Cut(rest[2:], ")"); strings.Contains(strings.SplitN(flags, ":", 2)[0], "U") && rest[2] != '<' && rest[2] != 'P' {
				return errors.New("the pattern has the flag U, which is not supported: Java's regular expressions read it differently")
			}
		}
	}
	return nil
}

// parseReplacement reads a replacement as Java does: $1 and ${name} are groups, and a backslash takes the next character as it is. Where
// the pattern has groups, but not the one that is named, Kafka takes the dollar sign as text.
func parseReplacement(text string, pattern *regexp.Regexp) ([]piece, error) {
	var out []piece
	groups := pattern.NumSubexp()
	for len(text) > 0 {
		special := strings.IndexAny(text, `\$`)
		if special != 0 {
			if special < 0 {
				special = len(text)
			}
			out = append(out, piece{text[:special], -1})
			text = text[special:]
			continue
		}
		if len(text) == 1 {
			return nil, errors.New("the replacement ends in an incomplete escape or group reference: write \\$ for a dollar sign")
		}
		switch c := text[1]; {
		case text[0] == '\\':
			out = append(out, piece{text[1:2], -1})
			text = text[2:]
		case c == '{':
			name, rest, _ := strings.Cut(text[2:], "}")
			group := pattern.SubexpIndex(name)
			if group < 0 {
				return nil, fmt.Errorf("the replacement names the group %q, which the pattern does not have", name)
			}
			out = append(out, piece{"", group})
			text = rest
		case c < '0' || c > '9':
			return nil, errors.New("the replacement has a dollar sign without a group: write \\$")
		case int(c-'0') > groups && groups > 0:
			out = append(out, piece{text[:2], -1})
			text = text[2:]
		case int(c-'0') > groups:
			return nil, fmt.Errorf("the replacement names the group %c, and the pattern has none", c)
		default:
			n := 2
			group := int(c - '0')
			for ; n < len(text) && text[n] >= '0' && text[n] <= '9'; n++ { // as many digits as there are groups
				more, err := strconv.Atoi(text[1 : n+1])
				if err != nil || more > groups {
					break
				}
				group = more
			}
			out = append(out, piece{"", group})
			text = text[n:]
		}
	}
	return out, nil
}

// apply returns the mapped name, if the pattern matches the whole name. As with Java's replaceAll, each match is replaced, including an
// empty one at the end: .* yields two replacements.
func (r *rule) apply(name string) (string, bool) {
	if r.pattern == nil {
		return name, true
	}
	if !r.whole.MatchString(name) {
		return "", false
	}
	var out strings.Builder
	at := 0
	for _, m := range r.pattern.FindAllStringSubmatchIndex(name, -1) {
		out.WriteString(name[at:m[0]])
		r.expand(&out, name, m)
		at = m[1]
		if at == len(name) && m[0] < m[1] {
			if last := r.end.FindStringSubmatchIndex(name); last != nil && last[2] == len(name) {
				r.expand(&out, name, last[2:])
			}
		}
	}
	out.WriteString(name[at:])
	if r.convertCase != nil {
		return r.convertCase(out.String()), true
	}
	return out.String(), true
}

func (r *rule) expand(out *strings.Builder, name string, groups []int) {
	for _, p := range r.replacement {
		if p.group < 0 {
			out.WriteString(p.text)
		} else if from, to := groups[2*p.group], groups[2*p.group+1]; from >= 0 {
			out.WriteString(name[from:to])
		}
	}
}
