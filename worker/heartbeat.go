package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// heartbeater sends heartbeats. It fences the process when they go unanswered, because the coordinator may soon reassign its ranges.
type heartbeater struct {
	c   *Client
	cl  *kgo.Client
	e   *engine.Engine
	log *slog.Logger
	// events reports that the member must rejoin (errRejoin), is unknown (errUnknownMember), or has been replaced (ErrFenced).
	events chan error

	mu         sync.Mutex
	memberID   string
	generation int32
	round      int // counts joins and syncs: a response to a request of an earlier round is stale
	in         bool
	fence      *time.Timer
	lastAck    time.Time
}

func newHeartbeater(c *Client, cl *kgo.Client, e *engine.Engine, log *slog.Logger) *heartbeater {
	return &heartbeater{c: c, cl: cl, e: e, log: log, events: make(chan error, 1)}
}

func (h *heartbeater) identity() (memberID string, generation int32, round int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.memberID, h.generation, h.round
}

// joined tells whether the process is a member that has synced.
func (h *heartbeater) joined() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.in
}

// joinedAs records a successful JoinGroup response.
func (h *heartbeater) joinedAs(memberID string, generation int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.memberID, h.generation = memberID, generation
	h.round++
	h.c.mu.Lock()
	h.c.member.id, h.c.member.generation = memberID, generation
	h.c.mu.Unlock()
}

// synced records a successful response to a SyncGroup request with the given send time.
func (h *heartbeater) synced(sent time.Time) {
	h.mu.Lock()
	h.round++
	h.in = true
	h.discardEvent() // A pending event predates this assignment.
	h.mu.Unlock()
	h.ack(sent)
}

// ack records a response to a request with the given send time. The session is renewed from that time.
func (h *heartbeater) ack(sent time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.in || sent.Before(h.lastAck) {
		return
	}
	h.lastAck = sent
	until := sent.Add(h.c.cfg.SessionTimeout * 9 / 10)
	h.e.AliveUntil(until)
	if h.fence != nil {
		h.fence.Stop()
	}
	h.fence = time.AfterFunc(time.Until(until), h.fenceSelf)
	h.c.mu.Lock()
	h.c.member.lastBeat = sent
	h.c.mu.Unlock()
}

// fenceSelf drops all ranges, as the coordinator may have reassigned them.
func (h *heartbeater) fenceSelf() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.in || time.Since(h.lastAck) < h.c.cfg.SessionTimeout*9/10 {
		return
	}
	h.in = false
	h.log.Error("no heartbeat response for 90% of the session timeout; dropping all ranges", "session", h.c.cfg.SessionTimeout)
	h.c.setProblem(ErrNotJoined)
	h.e.LoseAll()
	h.publish(errRejoin)
}

// leave ends the membership: the next join is that of a new member.
func (h *heartbeater) leave() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.memberID, h.generation, h.in = "", 0, false
	h.round++
	if h.fence != nil {
		h.fence.Stop()
	}
}

func (h *heartbeater) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.in = false
	if h.fence != nil {
		h.fence.Stop()
	}
}

// publish publishes a membership event, replacing any unread one.
func (h *heartbeater) publish(err error) {
	h.discardEvent()
	h.events <- err
}

// discardEvent discards an unread membership event.
func (h *heartbeater) discardEvent() {
	select {
	case err := <-h.events:
		h.log.Debug("discarding a stale membership event", "event", err)
	default:
	}
}

func (h *heartbeater) run(ctx context.Context) {
	next := time.NewTimer(h.c.cfg.HeartbeatInterval)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		begin, wait := time.Now(), h.c.cfg.HeartbeatInterval
		if !h.heartbeat(ctx) {
			wait /= 4 // Retry sooner, as the session timeout is running.
		}
		next.Reset(max(0, wait-time.Since(begin)))
	}
}

// heartbeat sends a heartbeat, and tells whether it was answered.
func (h *heartbeater) heartbeat(ctx context.Context) bool {
	memberID, generation, round := h.identity()
	if memberID == "" || round < 2 {
		return true
	}
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.Generation, req.MemberID = h.c.cfg.Group, generation, memberID
	if h.c.cfg.InstanceID != "" {
		req.InstanceID = &h.c.cfg.InstanceID
	}
	ctx, cancel := context.WithTimeout(ctx, max(h.c.cfg.SessionTimeout/3, h.c.cfg.HeartbeatInterval))
	defer cancel()
	sent := time.Now()
	resp, err := req.RequestWith(ctx, h.cl)
	if err != nil {
		if ctx.Err() == nil {
			h.log.Debug("no response to a heartbeat", "error", err)
		}
		return false
	}
	code := kerr.ErrorForCode(resp.ErrorCode)
	if code == nil || errors.Is(code, kerr.RebalanceInProgress) {
		h.ack(sent)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case code == nil || h.memberID != memberID:
	case errors.Is(code, kerr.UnknownMemberID):
		h.publish(errUnknownMember)
	case errors.Is(code, kerr.FencedInstanceID):
		h.publish(ErrFenced)
	case h.round != round: // A newer assignment has arrived.
	case errors.Is(code, kerr.RebalanceInProgress), errors.Is(code, kerr.IllegalGeneration):
		h.publish(errRejoin)
	default:
		h.log.Debug("the coordinator rejected a heartbeat", "error", code)
		return false
	}
	return true
}
