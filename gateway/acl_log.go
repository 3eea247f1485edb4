package gateway

import (
	"bytes"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
)

// complaints logs requests that Kafka would refuse: once for each client and right, and at a bounded rate, so that no client can
// fill the disk.
type complaints struct {
	log *zap.Logger

	mu     sync.Mutex
	logged map[complaint]struct{}
	left   int       // how many more lines may be written in this period
	end    time.Time // of the period
}

type complaint struct {
	who string
	right
}

const (
	complaintPeriod = 10 * time.Second
	complaintsEach  = 100 // in a period
	maxComplaints   = 10_000
)

// logMissing logs a right that a client lacks although it is served.
func (c *complaints) logMissing(who string, r right) {
	if c.due(complaint{who, r}, time.Now()) {
		c.log.Warn("Kafka would refuse this; --group-authorization log lets it through",
			zap.String("client", who), zap.Stringer("lacks", r.op), zap.Stringer("on", r.kind), zap.String("name", r.name))
	}
}

func (c *complaints) due(of complaint, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.Before(c.end) {
		c.left, c.end = complaintsEach, now.Add(complaintPeriod)
	}
	if _, logged := c.logged[of]; logged || c.left == 0 {
		return false
	}
	if c.logged == nil || len(c.logged) >= maxComplaints {
		c.logged = make(map[complaint]struct{})
	}
	c.logged[of] = struct{}{}
	c.left--
	return true
}

// who names the client of an upstream: its user, if the login says so in the open, or else its client id.
func (u *upstream) who(clientID string) string {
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

// maxUser bounds what is kept of a user's name.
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
