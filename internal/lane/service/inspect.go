package service

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// inspectTimeout bounds the reads of logs for an inspection.
	inspectTimeout = 3 * time.Second
	// heartbeatWait is how long an operator's check waits for the members' next heartbeats, at which their permissions are checked.
	heartbeatWait = 6 * time.Second
	checkPause    = 250 * time.Millisecond
	// maxFormatChecks bounds the partitions that an operator's check reads.
	maxFormatChecks = 64
	formatTimeout   = 1500 * time.Millisecond
)

// Inspect implements coordinator.Inspector.
func (svc *Service) Inspect(ctx context.Context, asked time.Time, all []event.Inspection) {
	server, serves := svc.cfg.Gateway()
	skipsACLs := serves && !server.ClientsHaveOwnACLs()
	replies := svc.cfg.Fetches.Inquire(ctx, svc.inquiryOf(all, skipsACLs, time.Since(asked)+fetches.Timeout))
	if svc.cfg.Fetches.ReadGroups(ctx, nil) != nil {
		replies = []*readers.Reply{nil}
	}
	gone, daemons := svc.goneDaemons()
	var holdings []*event.Holding
	var groups []string // of each holding
	topics := 0
	for i := range all {
		in := &all[i]
		in.Unguarded, in.Complete = skipsACLs, !slices.Contains(replies, nil)
		for j := range in.Holdings {
			holdings = append(holdings, &in.Holdings[j])
			groups = append(groups, in.Group)
		}
		for j := 0; j < len(in.Access) && !skipsACLs; j++ {
			fillAccess(&in.Access[j], replies, topics)
			topics++
		}
	}
	for i, h := range holdings {
		r := svc.cfg.Fetches.Tracker.Attribute(readers.Grant{
			Client: readers.ClientOf(h.Client.ID, h.Client.Host), Topic: h.Topic, Number: h.Number, At: asked.Add(-h.Age), Low: h.Low.Offset, High: h.High,
			Group: groups[i], Held: h.Held, Chosen: h.Chosen,
		}, replies, i)
		// A daemon that is gone serves no fetch now, but may have served the first one.
		someGone := len(replies)+len(gone) < daemons || gone.mayHaveServed(h.Age+time.Since(asked))
		h.Reading = event.Reading{
			GrantedAt: h.GrantedAt, Idle: r.Idle, Fetched: r.Fetched, Last: r.Last, First: r.First, FirstKnown: r.FirstKnown && (!someGone || r.AtChosen),
			Served: r.Served, Overhead: r.Overhead, Closed: r.Closed, Rewound: r.Rewound, Uncommitted: r.Uncommitted, DaemonGone: len(gone) > 0,
		}
		h.Lowest, h.LowestKnown = r.Lowest, r.LowestKnown && !someGone
		h.UnknownLibrary = r.UnknownLibrary
		h.FromStart = r.Listed.FromStart(r.First)
		h.Own, h.Version = r.Own, r.Version
		if r.Ambiguous && h.Low.Offset >= 0 {
			h.Gap = event.GapUnknown
		}
	}
	svc.fillGaps(ctx, holdings)
}

// inquiryOf returns the questions of some inspections, in their order. delay bounds the time until a daemon gets them.
func (svc *Service) inquiryOf(all []event.Inspection, skipsACLs bool, delay time.Duration) *readers.Inquiry {
	q := new(readers.Inquiry)
	for i := range all {
		in := &all[i]
		for j := range in.Holdings {
			h := &in.Holdings[j]
			if h.ID == [16]byte{} { // the image lacks the topics of a classic group until it commits
				h.ID, _, _ = svc.cfg.Directory.LookupName(h.Topic)
			}
			q.Traces = append(q.Traces, readers.TraceQuery{
				ClientID: readers.ClientOf(h.Client.ID, ""), Topic: h.Topic, ID: h.ID, Number: h.Number, Within: h.Age + delay,
				Client: readers.ClientOf(h.Client.ID, h.Client.Host), Group: readers.GroupKey(in.Group),
			})
		}
		for j := 0; j < len(in.Access) && !skipsACLs; j++ {
			q.Access = append(q.Access, readers.AccessQuery{Group: in.Group, Topic: in.Access[j].Topic})
		}
	}
	return q
}

func fillAccess(t *event.TopicAccess, replies []*readers.Reply, index int) {
	t.Allowed = make(map[string]bool)
	for _, id := range t.Members {
		key := readers.MemberKey(id)
		for _, r := range replies {
			if r == nil {
				continue
			}
			if allowed, known := r.Access[index][key]; known {
				t.Allowed[id] = t.Allowed[id] || allowed
			}
		}
	}
}

func searchOf(h *event.Holding, from int64) cursor.Query {
	return cursor.Query{
		Log:     fetch.Log{Topic: h.Topic, TopicID: h.ID, Partition: h.Partition},
		Cursors: []fetch.Cursor{{Selector: fetch.Slots(h.Range).By(h.Order), From: from}},
	}
}

// fillGaps searches the offsets between each committed offset and an unexpected first fetch.
func (svc *Service) fillGaps(ctx context.Context, holdings []*event.Holding) {
	var queries []cursor.Query
	var strays []*event.Holding
	for _, h := range holdings {
		if from, to := h.GapOffsets(); from < to {
			q := searchOf(h, from)
			q.Committed = true
			if h.Low.LeaderEpoch >= 0 {
				q.Evidence, q.EvidenceAt = []keyrange.Position{h.Low}, time.Now()
			}
			queries, strays = append(queries, q), append(strays, h)
		}
	}
	if queries == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Watch.Patience(queries[0].Log, inspectTimeout))
	defer cancel()
	for i, r := range svc.cfg.Cursors.LookUp(ctx, queries) {
		strays[i].Gap = gapOf(strays[i], &r)
	}
}

func gapOf(h *event.Holding, r *cursor.Result) event.Gap {
	from, to := h.GapOffsets()
	switch {
	case r.Code != 0:
		return event.GapUnknown
	case h.Low.Offset < r.Bounds.Start, h.Low.Offset > r.Bounds.High, len(r.Verdicts) > 0 && r.Verdicts[0].Truncated:
		return event.GapHarmless
	case r.Next[0].Offset >= to:
		return event.GapHarmless
	case r.Next[0].Found, from < r.Bounds.Start:
		return event.GapRecords
	}
	return event.GapUnknown
}

// InspectGroup returns, on the leader, the reasons against lanes for a group of any kind, and the facts that could not be seen.
func (svc *Service) InspectGroup(ctx context.Context, group string) (findings []lane.Finding, unseen []string, err error) {
	until := time.Now().Add(heartbeatWait)
	if deadline, ok := ctx.Deadline(); ok && deadline.Add(-formatTimeout-2*checkPause).Before(until) {
		until = deadline.Add(-formatTimeout - 2*checkPause)
	}
	for {
		o, err := svc.node.Loop().InspectGroup(ctx, group)
		if err != nil {
			return nil, nil, err
		}
		lacksAccess := !o.Unguarded && slices.ContainsFunc(o.Access, func(t event.TopicAccess) bool { return len(t.Allowed) < len(t.Members) })
		lacksFirstFetch := slices.ContainsFunc(o.Holdings, func(h event.Holding) bool { return h.Gap == event.GapUnknown && !h.FirstKnown })
		if (lacksAccess || lacksFirstFetch) && time.Now().Before(until) && await.Sleep(ctx, checkPause) {
			continue
		}
		if lacksAccess {
			o.Unseen = append(o.Unseen, "whether all members have READ on their topics: some have sent no heartbeat during the check; repeat it")
		}
		var producers sync.WaitGroup
		producers.Go(func() { findings, unseen = svc.checkProducers(ctx, o.Holdings) })
		formats, complete := svc.checkFormats(ctx, o.Holdings)
		if !complete {
			o.Unseen = append(o.Unseen, "the message format of all partitions: some were not read")
		}
		producers.Wait()
		return slices.Concat(o.Findings, formats, findings), append(o.Unseen, unseen...), nil
	}
}

// checkFormats reads the next batch of whole partitions.
func (svc *Service) checkFormats(ctx context.Context, holdings []event.Holding) (findings []lane.Finding, complete bool) {
	var queries []cursor.Query
	for i := range holdings {
		if h := &holdings[i]; h.Range == keyrange.Whole() && h.Committed >= 0 {
			queries = append(queries, searchOf(h, h.Committed))
		}
	}
	complete = len(queries) <= maxFormatChecks
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	for i, r := range svc.cfg.Cursors.LookUp(ctx, queries[:min(len(queries), maxFormatChecks)]) {
		if r.Code != 0 {
			complete = false
		} else if next := r.Next[0]; next.Refused != "" {
			findings = append(findings, lane.Indivisible(queries[i].Log.Topic, queries[i].Log.Partition, next.Offset, next.Refused))
		}
	}
	return findings, complete
}
