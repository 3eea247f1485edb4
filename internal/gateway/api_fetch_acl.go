package gateway

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// DeniedTopics implements serve.Client. The cache reads with the daemon's login, so the client's ACLs are checked whatever
// --group-authorization says.
func (u fetchClient) DeniedTopics(names []string) (map[string]int16, error) {
	if u.loggedOut() {
		return nil, messages.ErrLostLogin
	}
	u.collectProbes()
	unreadable, err := u.acls.Unreadable(names)
	if unreadable == nil {
		return nil, err
	}
	codes := make(map[string]int16, len(unreadable))
	for name, verdict := range unreadable {
		codes[name] = errcode.NotLeader
		if verdict == acl.Denied {
			codes[name] = kerr.TopicAuthorizationFailed.Code
		}
	}
	return codes, nil
}
