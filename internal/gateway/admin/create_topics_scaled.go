package admin

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/wire"
)

// CreateTopics creates and updates views. It also shows the leader the new changelogs of a scaled application, since with the classic protocol
// nothing else shows a release's stores and windows.
func (cn *Conn) CreateTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	app := cn.cfg.Catalog.ScopeOf(h.ClientID).App
	if !app.Scaled() {
		return cn.viewCreateTopics(h, body)
	}
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.CreateTopicsRequest)
	switch err := cn.announceChangelogs(h.ClientID, app, req); {
	case errors.Is(err, scale.ErrWaiting):
		return wire.Verdict{Resp: withoutCreating(req, 0, nil)}, nil
	case errors.Is(err, scale.ErrRefused):
		cn.cfg.Log.Warn("a release of a scaled application cannot start", zap.String("group", app.Name), zap.Error(err))
		return wire.Verdict{Resp: withoutCreating(req, kerr.PolicyViolation.Code, new(err.Error()))}, nil
	case err != nil: // the connection closes, and the client tries again
		return wire.Verdict{}, err
	}
	if !restoreSizes(app, req.Topics) {
		return cn.viewCreateTopics(h, body)
	}
	resp, err := cn.forwardRemaining(h.ClientID, req, true)
	return wire.Verdict{Resp: resp}, err
}

// restoreSizes applies [scale.App.SizeToCreate], and reports whether a topic has changed.
func restoreSizes(app *scale.App, topics []kmsg.CreateTopicsRequestTopic) (changed bool) {
	for i := range topics {
		t := &topics[i]
		size := app.SizeToCreate(t.Topic, t.NumPartitions)
		changed = changed || size != t.NumPartitions
		t.NumPartitions = size
	}
	return changed
}

// announceChangelogs sends a [scale.Change] for each changelog that is new, or has new windows. Windows come first, so that a release that waits leaves no other trait.
func (cn *Conn) announceChangelogs(clientID string, app *scale.App, req *kmsg.CreateTopicsRequest) error {
	if cn.cfg.ScaleAdmin == nil || req.ValidateOnly {
		return nil
	}
	windows := func(c kmsg.CreateTopicsRequestTopicConfig) bool {
		return c.Value != nil && scale.KeepsWindows(c.Name, *c.Value)
	}
	var changes []*scale.Change
	for i := range req.Topics {
		t := &req.Topics[i]
		windowed := slices.ContainsFunc(t.Configs, windows)
		if !app.IsNewChangelog(t.Topic) && (!windowed || !app.LacksWindows(t.Topic)) {
			continue
		}
		// Any client can take an id in the scope. One that may not create the topic must not stop the application.
		switch refused, err := cn.validateName(clientID, new(*t)); {
		case err != nil:
			return err
		case refused != nil && refused.code == kerr.TopicAuthorizationFailed.Code:
			continue
		}
		switch c := (&scale.Change{Name: app.Name, Renew: true, Creates: t.Topic, Client: clientID}); {
		case windowed:
			c.Windows = t.Topic
			changes = slices.Insert(changes, 0, c)
		default:
			changes = append(changes, c)
		}
	}
	ctx, cancel := cn.upstream.WithTimeout(scaleTimeout)
	defer cancel()
	for _, c := range changes {
		if err := cn.cfg.ScaleAdmin.ChangeScale(ctx, c, cn.upstream.ClientName(clientID)); err != nil {
			return err
		}
	}
	return nil
}

// withoutCreating returns a response with one outcome for all topics.
func withoutCreating(req *kmsg.CreateTopicsRequest, code int16, message *string) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	for i := range req.Topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic, t.NumPartitions = req.Topics[i].Topic, req.Topics[i].NumPartitions
		t.ErrorCode, t.ErrorMessage = code, message
		t.Configs = []kmsg.CreateTopicsResponseTopicConfig{} // the Java client fails on null after a success
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
