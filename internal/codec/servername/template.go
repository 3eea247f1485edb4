// Package servername puts broker ids into host names, and finds them again in the server names (SNI) that TLS clients send. One port can
// then serve all brokers.
package servername

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// A Template is an address such as b{broker}-n{node}.kafka.example.com:443. The empty one has no addresses, and matches no name.
type Template string

const (
	brokerField = "{broker}"
	nodeField   = "{node}"
	digits      = "0123456789"
	maxHost     = 253 // bytes of a name in DNS
)

var (
	// Java sends no server name for a host without a dot, and no client sends one for an IP address.
	qualifiedName = regexp.MustCompile(`^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)+[a-z]([-a-z0-9]{0,61}[a-z0-9])?$`)
	ambiguousEnd  = regexp.MustCompile(`\}[0-9{]`)
)

// Validate returns an error unless each broker id gives, at this node, an address from which [Template.Broker] recovers the id.
func (t Template) Validate(node uint64) error {
	host, _, ok := t.ForNode(node).Address(math.MaxInt32)
	switch {
	case !ok:
		return fmt.Errorf("%q is not host:port with a port between 1 and 65535, such as b{broker}-n{node}.kafka.example.com:443", t)
	case strings.Count(string(t), brokerField) != 1:
		return errors.New("the host must contain {broker} once")
	case strings.ContainsAny(host, "{}"):
		return errors.New("only {broker} and {node} can stand in braces")
	case ambiguousEnd.MatchString(string(t)):
		return errors.New("a letter, a hyphen or a dot must follow {broker} and {node}")
	case len(host) > maxHost || !qualifiedName.MatchString(host):
		return fmt.Errorf("it gives hosts such as %q, which is not a DNS name in lower case with at least one dot", host)
	}
	return nil
}

// ForNode returns the template with a node's id filled into its host.
func (t Template) ForNode(id uint64) Template {
	host, port, ok := strings.Cut(string(t), ":")
	if !ok {
		return t
	}
	return Template(strings.ReplaceAll(host, nodeField, strconv.FormatUint(id, 10)) + ":" + port)
}

// Address returns the address of a broker, for a result of [Template.ForNode]. False: the id is negative, or the template has no port.
func (t Template) Address(broker int32) (host string, port int32, ok bool) {
	host, portText, ok := strings.Cut(string(t), ":")
	if !ok || broker < 0 {
		return "", 0, false
	}
	number, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || number == 0 {
		return "", 0, false
	}
	return strings.Replace(host, brokerField, strconv.Itoa(int(broker)), 1), int32(number), true
}

// Broker returns the broker id in a server name; false if the name does not match. {node} matches any id: each daemon serves each
// broker, so a load balancer may send a name to another daemon.
func (t Template) Broker(name string) (id int32, ok bool) {
	pattern, _, _ := strings.Cut(string(t), ":")
	name = strings.ToLower(name)
	broker := ""
	for pattern != "" && name != "" {
		afterNumber := strings.TrimLeft(name, digits)
		switch {
		case strings.HasPrefix(pattern, brokerField):
			broker = name[:len(name)-len(afterNumber)]
			pattern, name = pattern[len(brokerField):], afterNumber
		case strings.HasPrefix(pattern, nodeField) && afterNumber != name:
			pattern, name = pattern[len(nodeField):], afterNumber
		case pattern[0] == name[0] && name[0] != '{':
			pattern, name = pattern[1:], name[1:]
		default:
			return 0, false
		}
	}
	number, err := strconv.ParseInt(broker, 10, 32)
	if err != nil || pattern != "" || name != "" {
		return 0, false
	}
	return int32(number), true
}
