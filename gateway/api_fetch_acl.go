package gateway

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/gateway/internal/messages"
	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

// DeniedTopics implements serve.Client. The cache reads with the daemon's login, so the client's ACLs are checked whatever
// --group-authorization says.
func (u fetchClient) DeniedTopics(names []string) (map[string]int16, error) {
	if u.loggedOut() {
		return nil, messages.ErrLostLogin
	}
	u.collectProbes()
	open := u.acls.UncachedReads(names)
	if open == nil {
		return nil, nil
	}
	verdicts, err := u.acls.Verdicts(acl.Topic, acl.Read, open)
	codes := make(map[string]int16)
	for i, v := range verdicts {
		switch v {
		case acl.Allowed:
		case acl.Denied:
			codes[open[i]] = kerr.TopicAuthorizationFailed.Code
		case acl.Unknown, acl.Hidden:
			codes[open[i]] = errcode.NotLeader
		}
	}
	return codes, err
}
