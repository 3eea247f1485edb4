package gateway

import (
	"bytes"
	"strings"
)

// ClientName identifies the client in the log: by its user if the SASL mechanism reveals that, or else by its client id.
func (u *upstream) ClientName(clientID string) string {
	if u.login == nil {
		return "User:ANONYMOUS"
	}
	u.login.mu.Lock()
	defer u.login.mu.Unlock()
	if u.login.user != "" {
		return "user " + u.login.user
	}
	return "client id " + clientID
}

// maxUser bounds the stored length of a user name, in bytes.
const maxUser = 255

// userIn returns the name in the first message of a login by PLAIN (RFC 4616: authorisation, name and password, with a zero byte in
// between) or SCRAM (RFC 5802: "n,,n=name,r=..."); empty: there is none. Kafka may map it to another principal.
func userIn(message []byte) string {
	user := ""
	if parts := bytes.Split(message, []byte{0}); len(parts) == 3 {
		user = string(parts[1])
	} else if rest, ok := bytes.CutPrefix(message, []byte("n,")); ok {
		if _, name, ok := bytes.Cut(rest, []byte(",n=")); ok {
			name, _, _ = bytes.Cut(name, []byte{','})
			user = string(name)
		}
	}
	return strings.ToValidUTF8(user[:min(len(user), maxUser)], "")
}

// User returns the name under which the client is authenticated; empty if the mechanism does not reveal it.
func (u *upstream) User() string {
	switch {
	case u.cert.user != "":
		return u.cert.user
	case u.login != nil:
		return u.login.principal.name
	}
	return "ANONYMOUS"
}

// HasLogin reports whether Kafka knows the client as a principal of its own.
func (u *upstream) HasLogin() bool { return u.login != nil }
