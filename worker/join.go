package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

const protocolType = "consumer"

// join sends JoinGroup and SyncGroup, and applies the assignment.
func (s *session) join(ctx context.Context) error {
	metadata := s.subscription()
	memberID, _, _ := s.heart.identity()
	for {
		resp, err := s.requestJoin(ctx, memberID, metadata)
		if err != nil {
			return err
		}
		code := kerr.ErrorForCode(resp.ErrorCode)
		if errors.Is(code, kerr.MemberIDRequired) && resp.MemberID != memberID {
			memberID = resp.MemberID
			continue
		}
		if code != nil {
			return s.classifyJoinError(withReason(code, &resp.UnknownTags))
		}
		if resp.Protocol == nil || *resp.Protocol != krframe.ProtocolName {
			return fmt.Errorf("the coordinator chose the protocol %q, which was not offered", deref(resp.Protocol))
		}
		s.heart.joinedAs(resp.MemberID, resp.Generation)
		return s.sync(ctx, resp.MemberID, resp.Generation)
	}
}

func (s *session) requestJoin(ctx context.Context, memberID string, metadata []byte) (*kmsg.JoinGroupResponse, error) {
	cfg := &s.c.cfg
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group = cfg.Group
	req.SessionTimeoutMillis = int32(cfg.SessionTimeout.Milliseconds())
	req.RebalanceTimeoutMillis = int32(cfg.RebalanceTimeout.Milliseconds())
	req.MemberID = memberID
	req.InstanceID = s.instanceID()
	req.ProtocolType = protocolType
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = krframe.ProtocolName, metadata
	req.Protocols = append(req.Protocols, p)
	// A group that is being converted answers only when its other members have joined.
	ctx, cancel := context.WithTimeout(ctx, cfg.RebalanceTimeout+cfg.SessionTimeout)
	defer cancel()
	return req.RequestWith(ctx, s.cl)
}

func (s *session) sync(ctx context.Context, memberID string, generation int32) error {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.Generation, req.MemberID, req.InstanceID = s.c.cfg.Group, generation, memberID, s.instanceID()
	kind, name := protocolType, krframe.ProtocolName
	req.ProtocolType, req.Protocol = &kind, &name
	ctx, cancel := context.WithTimeout(ctx, s.c.cfg.RebalanceTimeout)
	defer cancel()
	sent := time.Now()
	resp, err := req.RequestWith(ctx, s.cl)
	if err != nil {
		return err
	}
	if code := kerr.ErrorForCode(resp.ErrorCode); code != nil {
		return s.classifyJoinError(code)
	}
	var wrapped kmsg.ConsumerMemberAssignment
	if err := wrapped.ReadFrom(resp.MemberAssignment); err != nil {
		return fmt.Errorf("cannot decode the assignment: %w", err)
	}
	a, err := krframe.ParseAssignment(wrapped.UserData)
	if err != nil {
		return fmt.Errorf("cannot decode the key-range frame of the assignment: %w", err)
	}
	grants, err := s.grants(a)
	if err != nil {
		return err
	}
	s.fetching.setIsolation(a.ReadCommitted || s.c.cfg.ExactlyOnce)
	s.epoch, s.maxSteps = a.Epoch, max(1, int(a.MaxSteps))
	s.heart.synced(sent)
	s.e.Apply(grants)
	s.c.mu.Lock()
	s.c.member.epoch = a.Epoch
	s.c.mu.Unlock()
	if err := s.fetching.widen(); err != nil {
		return err
	}
	return s.openProducer(ctx)
}

// withReason adds the daemon's explanation of a refusal, if it gives one.
func withReason(code error, tags *kmsg.Tags) error {
	const reasonTag = 10002 // see wire/krframe/PROTOCOL.md
	tags.Each(func(tag uint32, reason []byte) {
		if tag == reasonTag {
			code = fmt.Errorf("%s: %w", reason, code)
		}
	})
	return code
}

// classifyJoinError maps an error code of JoinGroup or SyncGroup to the error that the session acts on.
func (s *session) classifyJoinError(code error) error {
	switch {
	case errors.Is(code, kerr.UnknownMemberID):
		return errUnknownMember
	case errors.Is(code, kerr.FencedInstanceID):
		return ErrFenced
	case errors.Is(code, kerr.RebalanceInProgress), errors.Is(code, kerr.IllegalGeneration):
		return errRejoin
	case kerr.IsRetriable(code):
		return code
	}
	return &RefusedError{Group: s.c.cfg.Group, Err: code}
}

// subscription returns the member's JoinGroup metadata: its topics, its workers, and each lease that it still holds.
func (s *session) subscription() []byte {
	cfg := &s.c.cfg
	f := &krframe.Subscription{Applied: s.epoch, Reset: cfg.Reset.kind, ResetMillis: cfg.Reset.age.Milliseconds()}
	for _, w := range cfg.Workers {
		f.Workers = append(f.Workers, keyrange.DeclaredWorker{ID: w.ID, Weight: w.Weight})
	}
	held, _, _, _ := s.e.Held()
	var last scheduler.Held
	for _, h := range held {
		if n := len(f.Held); n == 0 || f.Held[n-1].Topic != h.Part.Topic {
			f.Held = append(f.Held, krframe.HeldTopic{Topic: h.Part.Topic})
		}
		t := &f.Held[len(f.Held)-1]
		if n := len(t.Partitions); n == 0 || t.Partitions[n-1].Partition != h.Part.Partition {
			t.Partitions = append(t.Partitions, krframe.HeldPartition{Partition: h.Part.Partition})
		}
		p := &t.Partitions[len(t.Partitions)-1]
		if n := len(p.Ranges); n > 0 && p.Ranges[n-1].Lease == h.Lease && p.Ranges[n-1].Range.Hi+1 == h.Range.Lo && last.Worker == h.Worker {
			p.Ranges[n-1].Range.Hi = h.Range.Hi // The range was split for a partial release.
			continue
		}
		last = h
		p.Ranges = append(p.Ranges, krframe.HeldRange{Range: h.Range, Lease: h.Lease})
	}
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = cfg.Topics
	m.UserData = krframe.AppendSubscription(nil, f)
	return m.AppendTo(nil)
}

// grants converts an assignment to the scheduler's grants.
func (s *session) grants(a *krframe.Assignment) (map[scheduler.Part][]scheduler.Grant, error) {
	out := map[scheduler.Part][]scheduler.Grant{}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			k := scheduler.Part{Topic: t.Topic, Partition: p.Partition}
			for _, r := range p.Ranges {
				w := s.workers[a.Workers[r.Worker]]
				if w == nil {
					return nil, fmt.Errorf("the assignment names the worker %q, which this process did not declare", a.Workers[r.Worker])
				}
				g := scheduler.Grant{Range: r.Range, Worker: w, Lease: r.Lease, Draining: r.Draining, Until: r.Until, Steps: r.Steps}
				if !r.Draining {
					g.Until = -1
				}
				for _, st := range r.Steps {
					if st.Position.Offset < 0 {
						return nil, fmt.Errorf("the assignment begins %s-%d at offset %d", t.Topic, p.Partition, st.Position.Offset)
					}
				}
				out[k] = append(out[k], g)
			}
		}
	}
	return out, nil
}

func (s *session) leave(ctx context.Context) {
	memberID, _, _ := s.heart.identity()
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.MemberID = s.c.cfg.Group, memberID
	m := kmsg.NewLeaveGroupRequestMember()
	reason := "the application stops"
	m.MemberID, m.Reason = memberID, &reason
	req.Members = append(req.Members, m)
	resp, err := req.RequestWith(ctx, s.cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		s.log.Warn("cannot leave the group; the member stays until its session expires", "error", err)
	}
}

func (s *session) instanceID() *string {
	if s.c.cfg.InstanceID == "" {
		return nil
	}
	return &s.c.cfg.InstanceID
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
