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

// CreateTopics creates and updates views. It also refuses the changelogs of a scaled application's release whose windows need consent.
// With the classic protocol nothing else shows them before they drop records.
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
	for _, t := range uncheckedWindows(app, req.Topics) {
		switch needed, err := cn.needsConsent(h.ClientID, app, t); {
		case err != nil:
			return wire.Verdict{}, err
		case needed:
			reason := app.LateRecords(t.Topic)
			cn.cfg.Log.Warn("a release of a scaled application cannot start", zap.String("group", app.Name), zap.String("reason", reason))
			return wire.Verdict{Resp: refusedByPolicy(req, reason)}, nil
		}
	}
	cn.warnOfWindows(h.ClientID, req.Topics)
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

func uncheckedWindows(app *scale.App, topics []kmsg.CreateTopicsRequestTopic) []kmsg.CreateTopicsRequestTopic {
	windows := func(c kmsg.CreateTopicsRequestTopicConfig) bool {
		return c.Value != nil && scale.KeepsWindows(c.Name, *c.Value)
	}
	return slices.DeleteFunc(slices.Clone(topics), func(t kmsg.CreateTopicsRequestTopic) bool {
		return !app.Unchecked(t.Topic) || !slices.ContainsFunc(t.Configs, windows)
	})
}

// needsConsent asks the controller for a repartition topic with the store's name. A broker may not know it yet, since the group leader
// has only just created it.
func (cn *Conn) needsConsent(clientID string, app *scale.App, t kmsg.CreateTopicsRequestTopic) (bool, error) {
	if !app.DividesOnlyPartition() || cn.cfg.ScaleAdmin == nil {
		return false, nil
	}
	changelog := t.Topic
	for _, name := range scale.NamedAfter(changelog) {
		t.Topic = name
		switch refused, err := cn.validateName(clientID, &t); {
		case err != nil:
			return false, err
		case refused != nil && refused.code == kerr.TopicAlreadyExists.Code:
			return cn.leaderRefuses(clientID, app.Name, changelog)
		}
	}
	return false, nil
}

// leaderRefuses leaves the decision to the leader, which has the newest consent, and raises the alert. An error closes the connection, and
// the client tries again.
func (cn *Conn) leaderRefuses(clientID, app, changelog string) (bool, error) {
	ctx, cancel := cn.upstream.WithTimeout(scaleTimeout)
	defer cancel()
	err := cn.cfg.ScaleAdmin.ChangeScale(ctx, &scale.Change{Name: app, Renew: true, Windows: changelog}, cn.upstream.ClientName(clientID))
	if errors.Is(err, scale.ErrRefused) {
		return true, nil
	}
	return false, err
}

// warnOfWindows logs the windows that a scaled application creates without consent.
func (cn *Conn) warnOfWindows(clientID string, topics []kmsg.CreateTopicsRequestTopic) {
	app := cn.cfg.Catalog.ScopeOf(clientID).App
	for _, t := range uncheckedWindows(app, topics) {
		cn.cfg.Log.Warn("a scaled application has new windows; behind a repartition topic they drop records of a backlog as late: see docs/guides/streams-scale.md",
			zap.String("group", app.Name), zap.String("changelog", t.Topic))
	}
}

func refusedByPolicy(req *kmsg.CreateTopicsRequest, reason string) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	for i := range req.Topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic = req.Topics[i].Topic
		t.ErrorCode, t.ErrorMessage = kerr.PolicyViolation.Code, &reason
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
