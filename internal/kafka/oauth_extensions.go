package kafka

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// oauthExtension is the syntax of RFC 7628, 3.1, without control characters. Kafka refuses a login with any other name.
var oauthExtension = regexp.MustCompile(`^([A-Za-z]+) *= *([!-~][ -~]*)$`)

// ParseOAuthExtensions reads SASL extensions (KIP-342) in the form name=value,name=value. No error quotes a value.
func ParseOAuthExtensions(text string) (map[string]string, error) {
	extensions := map[string]string{}
	if text == "" {
		return extensions, nil
	}
	for i, item := range strings.Split(text, ",") {
		match := oauthExtension.FindStringSubmatch(strings.TrimSpace(item))
		switch {
		case match == nil:
			return nil, fmt.Errorf("extension %d is not name=value, with only letters in the name and printable ASCII in the value", i+1)
		case match[1] == "auth":
			return nil, errors.New("the extension name auth is reserved for the token")
		case extensions[match[1]] != "":
			return nil, fmt.Errorf("the extension %s is given twice", match[1])
		}
		extensions[match[1]] = match[2]
	}
	return extensions, nil
}
