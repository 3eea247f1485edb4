package clients

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// maxRoleGroups bounds the groups that a connection remembers.
const maxRoleGroups = 64

// role has the requests that a connection has carried. It belongs to the goroutine that reads from the client.
type role struct {
	groups   []string // those that it has looked up or acted in; only appended to
	consumes bool     // it has fetched, or acted as a member
	hasLanes bool     // it has listed the offsets of a lane
	produces bool

	openedAt time.Time // zero after the first Metadata request
	// spare: its first Metadata request came long after it was opened. kafkajs opens such a connection beside each one for fetches.
	spare       bool
	autoCreates bool // a Metadata request has allowed the creation of topics
	namedDecoy  bool // the last one has named the decoy of a group
}

// spareAfter is far more than a client takes to log in and send the request for which it has connected.
const spareAfter = 10 * time.Second

// NoteKey takes the requests whose API alone shows a role.
func (cn *Conn) NoteKey(key int16) {
	r := &cn.role
	switch key {
	case int16(kmsg.Fetch):
		cn.noteConsumer()
	case int16(kmsg.Produce), int16(kmsg.InitProducerID), int16(kmsg.AddPartitionsToTxn), int16(kmsg.AddOffsetsToTxn), int16(kmsg.EndTxn), int16(kmsg.TxnOffsetCommit):
		r.produces = true
	case int16(kmsg.Metadata):
		if !r.openedAt.IsZero() {
			r.spare, r.openedAt = time.Since(r.openedAt) > spareAfter, time.Time{}
		}
	}
}

func (cn *Conn) noteConsumer() {
	if !cn.role.consumes {
		cn.role.consumes = true
		cn.publisher.Store(nil)
	}
}

func (r *role) noteGroup(group string) {
	if len(r.groups) < maxRoleGroups && !slices.Contains(r.groups, group) {
		r.groups = append(r.groups, strings.Clone(group))
	}
}

// NoteLookup takes a FindCoordinator request.
func (cn *Conn) NoteLookup(clientID string, req *kmsg.FindCoordinatorRequest) {
	if req.CoordinatorType == messages.CoordinatorTransaction {
		cn.role.produces = true
		return
	}
	if req.Version < 4 {
		cn.role.noteGroup(req.CoordinatorKey)
	}
	for _, group := range req.CoordinatorKeys {
		cn.role.noteGroup(group)
	}
	cn.noteAutoCreation(clientID)
}

func (cn *Conn) noteAutoCreation(clientID string) {
	if r := &cn.role; r.autoCreates && !r.produces && (r.consumes || len(r.groups) > 0) {
		cn.registry.activity.note(lane.AutoCreates, cn.Sender(clientID), anyTopic, time.Now())
	}
}

// noteMember takes a member's request.
func (cn *Conn) noteMember(msg kmsg.Request) {
	cn.noteConsumer()
	member, _, _ := messages.GroupOf(msg)
	cn.role.noteGroup(member.Group)
}

// NoteLanes records that the client has listed the offsets of a lane.
func (cn *Conn) NoteLanes() { cn.role.hasLanes = true }
