package coordinator

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// maxOutsiderBytes bounds the memory of outsiders, which starts anew beyond it.
const maxOutsiderBytes = 4 << 20

// outsiders remembers the clients that commit without being members. It is safe for concurrent use.
type outsiders struct {
	clients sync.Map // group to client id
	bytes   atomic.Int64
}

func (o *outsiders) note(msg kmsg.Request, clientID string) {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		o.clients.Delete(req.Group)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if req.MemberEpoch == event.EpochJoin {
			o.clients.Delete(req.Group)
		}
	case *kmsg.OffsetCommitRequest:
		if req.MemberID == "" {
			o.add(req.Group, clientID)
		}
	}
}

func (o *outsiders) add(group, clientID string) {
	if last, _ := o.clients.Load(group); last == clientID {
		return
	}
	const overhead = 128
	if o.bytes.Add(int64(overhead+len(group)+len(clientID))) > maxOutsiderBytes {
		o.bytes.Store(0)
		o.clients.Clear()
	}
	o.clients.Store(strings.Clone(group), strings.Clone(clientID))
}

// Outsider returns the last client that has sent this daemon a commit without a member id since a member last joined the group.
func (l *Loop) Outsider(group string) (clientID string, ok bool) {
	last, _ := l.outsiders.clients.Load(group)
	clientID, ok = last.(string)
	return clientID, ok
}
