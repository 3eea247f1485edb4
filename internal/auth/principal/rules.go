package principal

import (
	"errors"
	"fmt"
	"strings"
)

// Default is the rule that keeps the distinguished name unchanged.
const Default = "DEFAULT"

// Rules are the ssl.principal.mapping.rules of a broker. The first one that matches a name counts.
type Rules struct{ rules []rule }

// spaces are the whitespace characters of Java's regular expressions.
const spaces = " \t\n\v\f\r"

// Parse reads comma-separated rules in Kafka's syntax: DEFAULT, or RULE:pattern/replacement/ with an optional L or U for lower or upper
// case. A slash in a pattern or a replacement is escaped with a backslash.
func Parse(text string) (Rules, error) {
	var out Rules
	for {
		text = strings.TrimLeft(text, spaces+",")
		if text == "" {
			break
		}
		r, rest, err := parseRule(text)
		if err != nil {
			return Rules{}, err
		}
		if rest = strings.TrimLeft(rest, spaces); rest != "" && rest[0] != ',' {
			return Rules{}, fmt.Errorf("expected a comma before %q", clip(rest))
		}
		out.rules = append(out.rules, r)
		text = rest
	}
	if len(out.rules) == 0 {
		return Rules{}, errors.New("expected at least one rule")
	}
	return out, nil
}

// parseRule reads the first rule of text, and returns the remaining text.
func parseRule(text string) (r rule, rest string, err error) {
	if rest, ok := strings.CutPrefix(text, Default); ok {
		return rule{}, rest, nil
	}
	body, ok := strings.CutPrefix(text, "RULE:")
	if !ok {
		return rule{}, "", fmt.Errorf("%q is not a rule: expected DEFAULT or RULE:pattern/replacement/", clip(text))
	}
	pattern, rest, ok := cutSlash(body)
	replacement, rest, ended := cutSlash(rest)
	if !ok || !ended {
		return rule{}, "", fmt.Errorf("%q needs a slash after its pattern and after its replacement", clip(text))
	}
	if r, err = newRule(pattern, replacement); err != nil {
		return rule{}, "", fmt.Errorf("%q: %w", clip(text), err)
	}
	switch {
	case strings.HasPrefix(rest, "L"):
		r.convertCase, rest = strings.ToLower, rest[1:]
	case strings.HasPrefix(rest, "U"):
		r.convertCase, rest = strings.ToUpper, rest[1:]
	}
	return r, rest, nil
}

// cutSlash cuts a text at its first slash without a backslash.
func cutSlash(text string) (before, after string, found bool) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '/':
			return text[:i], text[i+1:], true
		}
	}
	return text, "", false
}

// clip shortens a text for an error.
func clip(text string) string {
	const most = 60
	if r := []rune(text); len(r) > most {
		return string(r[:most]) + "…"
	}
	return text
}

// User returns the name of Kafka's user for a certificate, whose subject is given in DER.
func (r Rules) User(subject []byte) (string, error) {
	name, err := Name(subject)
	if err != nil {
		return "", err
	}
	return r.apply(name)
}

func (r Rules) apply(name string) (string, error) {
	for i := range r.rules {
		if user, ok := r.rules[i].apply(name); ok {
			if user == "" {
				return "", fmt.Errorf("a rule maps the certificate's name %q to an empty user", name)
			}
			return user, nil
		}
	}
	return "", fmt.Errorf("no rule matches the certificate's name %q", name)
}
