package gateway

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// ClientsHaveOwnACLs reports whether Kafka may deny a client a topic that the daemon can read. It may wait for Kafka.
func (s *Server) ClientsHaveOwnACLs() bool {
	return s.cfg.ownPrincipals() && !s.acls.NoAuthorizer()
}

// CheckMemberAccess finds out whether the member that sends a request has READ on the topics that the leader has asked about. To join a
// group takes no permission on a topic, but lanes change the topic for other clients.
func (u *upstream) CheckMemberAccess(msg kmsg.Request) error {
	notes := u.srv.cfg.Readers
	if notes == nil || !notes.ChecksAccess() || u.loggedOut() {
		return nil
	}
	member, _, _ := messages.GroupOf(msg)
	if member.ID == "" {
		return nil
	}
	topics := notes.AccessDue(member.Group, member.ID, time.Now())
	verdicts, err := u.acls.Verdicts(acl.Topic, acl.Read, topics)
	for i, v := range verdicts {
		if v == acl.Allowed || v == acl.Denied {
			notes.NoteAccess(member.Group, member.ID, topics[i], v == acl.Allowed, time.Now())
		}
	}
	return err
}
