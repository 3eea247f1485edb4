package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// maySkipTo authorizes an update that names a dead-letter topic, and sets [lane.Retries.SkipFrom]. The daemon will copy and skip with its
// own login, so the client needs all that keys skip --to needs. An error closes the client's connection.
func (cn *Conn) maySkipTo(clientID, group string, update *lane.Update) (refused *refusal, err error) {
	if update.SkipTo == "" {
		return nil, nil
	}
	if refused, err := cn.mayUseGroup(clientID, group, acl.Read); refused != nil || err != nil {
		return refused, err
	}
	verdicts, err := cn.acls.Verdicts(acl.Topic, acl.Write, []string{update.SkipTo})
	if err != nil {
		return nil, err
	}
	if verdicts[0] == acl.Denied {
		return refusef(kerr.TopicAuthorizationFailed, "not authorized: the user needs the operation WRITE on the topic %s", update.SkipTo), nil
	}
	refused = cn.askKeyAdmin(func(ctx context.Context, admin KeyAdmin) (err error) {
		update.SkipFrom, err = admin.CheckSkipTarget(ctx, group, update.SkipTo)
		return err
	})
	if refused == nil && verdicts[0] != acl.Allowed { // a missing topic has no verdict, and a better refusal
		refused = errNoResponse
	}
	for i := 0; refused == nil && err == nil && i < len(update.SkipFrom); i++ {
		refused, err = cn.mayReadTopic(update.SkipFrom[i])
	}
	return refused, err
}
