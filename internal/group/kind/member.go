package kind

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Member is the volatile state of a member that all kinds of group share.
type Member struct {
	Expiry    Deadline      // the end of its session
	Session   time.Duration // the session timeout
	Rebalance time.Duration // the rebalance timeout
	Sync      event.ReqID   // the delayed SyncGroup; 0: none
	ID        string
	Instance  *string      // nil: a dynamic member
	Client    image.Client // the client that sent the member's first join; in a group with lanes, its last
	Protocols []image.Protocol
}

// Load sets the member from its image, and shares the image's memory.
func (mb *Member) Load(mi *image.MemberImage) {
	mb.ID, mb.Instance, mb.Client = mi.MemberID, mi.InstanceID, mi.Client
	mb.Refresh(mi)
}

// Refresh copies from the image the fields that a later join may change.
func (mb *Member) Refresh(mi *image.MemberImage) {
	mb.Protocols = mi.Protocols
	mb.Session = time.Duration(mi.SessionTimeout) * time.Millisecond
	mb.Rebalance = time.Duration(mi.RebalanceTimeout) * time.Millisecond
}

// OffersInstead reports whether a SyncGroup names one of the member's protocols other than the expected one. That is valid for a client
// whose join was answered before a conversion: each kind of group chooses the protocol in its own way.
func (mb *Member) OffersInstead(named *string, expected string) bool {
	return named != nil && *named != expected && slices.ContainsFunc(mb.Protocols, func(p image.Protocol) bool { return p.Name == *named })
}

// Renew gives a member a full session from now, even if that shortens its current one.
func (r *LeaderState) Renew(mb *Member) { r.Timers.Arm(&mb.Expiry, r.Now+mb.Session) }

// AnswerSync answers the delayed SyncGroup of a member, if there is one.
func (r *LeaderState) AnswerSync(mb *Member, result event.SyncResult) {
	if mb.Sync == 0 {
		return
	}
	r.Reply(mb.Sync, result)
	mb.Sync = 0
	r.Delayed--
}

// LastHeard returns when a member last got a full session, and whether it has been silent for half a session since. A member
// with a delayed request waits for the coordinator, and is not silent.
func (r *LeaderState) LastHeard(mb *Member, delayed bool) (unixMilli int64, silent bool) {
	if mb.Expiry.dueAt == 0 { // its first session has yet to begin
		return r.Wall, false
	}
	ago := max(0, r.Now-(mb.Expiry.dueAt-mb.Session)) // the deadline of a join may lie beyond a session
	return r.Wall - ago.Milliseconds(), !delayed && ago >= mb.Session/2
}

// Reason is the client's own reason (KIP-800), for logs.
func Reason(clientReason string) string {
	if clientReason == "" {
		return "not provided"
	}
	return strings.Clone(clientReason)
}

// Milliseconds is a timeout as records hold it, clamped to 32 bits.
func Milliseconds(d time.Duration) int32 {
	return int32(min(max(d.Milliseconds(), -1<<31), 1<<31-1))
}
