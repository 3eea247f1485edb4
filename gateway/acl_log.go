package gateway

import (
	"bytes"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
)

// denialLog logs requests that Kafka would deny: once for each client and permission, and at a bounded rate, so that no client can fill
// the disk.
type denialLog struct {
	log *zap.Logger

	mu           sync.Mutex
	logged       map[denial]struct{}
	linesLeft    int       // how many more lines may be written in this period
	periodEndsAt time.Time // when the period ends
}

type denial struct {
	clientName string
	permission
}

const (
	denialLogPeriod  = 10 * time.Second
	denialsPerPeriod = 100 // in a period
	maxLoggedDenials = 10_000
)

// logMissing logs a permission that a client lacks although it is served.
func (c *denialLog) logMissing(clientName string, r permission) {
	if c.due(denial{clientName, r}, time.Now()) {
		c.log.Warn("Kafka would refuse this; --group-authorization log lets it through",
			zap.String("client", clientName), zap.Stringer("lacks", r.op), zap.Stringer("on", r.kind), zap.String("name", r.name))
	}
}

func (c *denialLog) due(of denial, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.Before(c.periodEndsAt) {
		c.linesLeft, c.periodEndsAt = denialsPerPeriod, now.Add(denialLogPeriod)
	}
	if _, logged := c.logged[of]; logged || c.linesLeft == 0 {
		return false
	}
	if c.logged == nil || len(c.logged) >= maxLoggedDenials {
		c.logged = make(map[denial]struct{})
	}
	c.logged[of] = struct{}{}
	c.linesLeft--
	return true
}

// clientName identifies the client in the log: by its user if the SASL mechanism reveals that, or else by its client id.
func (u *upstream) clientName(clientID string) string {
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
