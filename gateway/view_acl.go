package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// denied returns the error for each topic behind the parts that the client may not read. The feeds read with the daemon's login, so the
// client's own right counts, whatever is set for groups.
func (u *upstream) denied(parts []cache.Part) (map[string]int16, error) {
	if u.loggedOut() {
		return nil, errLostLogin
	}
	u.collectProbes()
	now := u.srv.clock()
	var open []string
	for i := range parts {
		if name := parts[i].Bucket.Topic; !slices.Contains(open, name) && !u.mayRead(acl.Topic, name, now) {
			open = append(open, name)
		}
	}
	if open == nil {
		return nil, nil
	}
	verdicts, err := u.verdicts(acl.Topic, acl.Read, open)
	codes := make(map[string]int16)
	for i, v := range verdicts {
		switch v {
		case acl.Allowed:
		case acl.Denied:
			codes[open[i]] = kerr.TopicAuthorizationFailed.Code
		case acl.Unknown, acl.Hidden:
			codes[open[i]] = codeNotLeader
		}
	}
	return codes, err
}
