package guardmember

import (
	"strconv"
	"strings"
)

// markedPrefix begins the member id of a guard member that has a mark. Kafka derives a classic member's id from the client id of its first
// JoinGroup only, so the client id that it shows is the same for all guard members.
const markedPrefix = ClientID + "."

// IsClientID reports whether a client id is that of a guard member of any installation. Some brokers show that of the first JoinGroup.
func IsClientID(id string) bool { return id == ClientID || strings.HasPrefix(id, markedPrefix) }

// Owner tells an installation's guard member of one group from that of another installation beside the same Kafka.
type Owner struct {
	Mark     uint64 // in the member ids of its guard members; 0: they have none
	Unmarked bool   // a guard member without a mark, as v0.4.0 makes them, is its own
}

// Owns takes the member id of a guard member.
func (o Owner) Owns(memberID string) bool {
	if !strings.HasPrefix(memberID, markedPrefix) {
		return o.Unmarked
	}
	return strings.HasPrefix(memberID, o.idPrefix()+"-")
}

func (o Owner) idPrefix() string {
	if o.Mark == 0 {
		return ClientID
	}
	return markedPrefix + strconv.FormatUint(o.Mark, 10)
}

func (p *Pool) owner(group string) Owner {
	if p.cfg.Owner == nil {
		return Owner{Unmarked: true}
	}
	return p.cfg.Owner(group)
}

// Owns reports whether a guard member is this installation's. It never blocks.
func (p *Pool) Owns(group, memberID string) bool { return p.owner(group).Owns(memberID) }
