package coordinator

import (
	"container/list"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	described "github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/protocol"
)

// The members of a streams group send the description of their topology when a heartbeat's response asks for it (KIP-1331). `streams scale`
// reads it with StreamsGroupDescribe. The leader keeps it only in memory, since a new leader can ask again.
//
// Two releases can have other processors with the same topics and the same topology epoch. So a description holds only for its sender:
//
//   - A join drops it, and all members are asked until one has answered.
//   - Once its sender has gone, the others are asked. It is shown again only if none is left, for the stopped application.
//
// The group of a scaled application judges the description of each member, and gets it with that member's next heartbeat.

const (
	maxDescriptionBytes  = 1 << 20
	maxDescriptionsBytes = 32 << 20 // beyond this the oldest are dropped

	descriptionOverhead  = 256
	descriptionAvailable = 3 // a value of TopologyDescriptionStatus
)

// descriptions has those of this term of leadership.
type descriptions struct {
	mu      sync.Mutex
	byGroup map[string]*list.Element
	byAge   list.List // of *description, the oldest first
	bytes   int
}

type description struct {
	group, sender string
	request       []byte // encoded; nil: none was sent since the last join, or it was too large
	wanted        bool
}

func (d *description) size() int {
	return descriptionOverhead + len(d.group) + len(d.sender) + len(d.request)
}

func (ds *descriptions) get(group string) *description {
	if e := ds.byGroup[group]; e != nil {
		return e.Value.(*description)
	}
	return nil
}

func (ds *descriptions) drop(group string) {
	if e := ds.byGroup[group]; e != nil {
		ds.bytes -= ds.byAge.Remove(e).(*description).size()
		delete(ds.byGroup, group)
	}
}

func (ds *descriptions) put(d *description) {
	if ds.byGroup == nil {
		ds.byGroup = map[string]*list.Element{}
	}
	ds.drop(d.group)
	ds.byGroup[d.group] = ds.byAge.PushBack(d)
	for ds.bytes += d.size(); ds.bytes > maxDescriptionsBytes; {
		ds.drop(ds.byAge.Front().Value.(*description).group)
	}
}

// clear forgets all descriptions: another leader may see joins that this one misses.
func (ds *descriptions) clear() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.byGroup, ds.bytes = nil, 0
	ds.byAge.Init()
}

// heard notes a heartbeat that has succeeded, and reports whether its member is to send the description.
func (ds *descriptions) heard(group, member string, joins, leaves bool) (ask bool) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.get(group)
	switch {
	case leaves:
		if d != nil && d.sender == member {
			d.wanted = true
		}
		return false
	case d == nil, joins:
		ds.put(&description{group: group, wanted: true})
		return true
	}
	return d.wanted
}

// receive keeps a description, unless no member of that group was asked.
func (ds *descriptions) receive(msg *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) {
	d := &description{group: strings.Clone(msg.Group), sender: strings.Clone(msg.MemberID), request: msg.AppendTo(nil)}
	if len(d.request) > maxDescriptionBytes {
		d.sender, d.request = "", nil
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.get(d.group) != nil {
		ds.put(d)
	}
}

// inbox is the key under which a member's description waits for its heartbeat.
func inbox(group, member string) string { return group + "\x00" + member }

// keepForHeartbeat keeps a description for [descriptions.take].
func (ds *descriptions) keepForHeartbeat(msg *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) {
	d := &description{group: inbox(msg.Group, msg.MemberID), request: msg.AppendTo(nil)}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if len(d.request) <= maxDescriptionBytes {
		ds.put(d)
	}
}

// take returns what a member has sent since the last call, or nil.
func (ds *descriptions) take(group, member string) *described.Description {
	ds.mu.Lock()
	d := ds.get(inbox(group, member))
	ds.drop(inbox(group, member))
	ds.mu.Unlock()
	var sent kmsg.StreamsGroupTopologyDescriptionUpdateRequest
	if d == nil || sent.ReadFrom(d.request) != nil {
		return nil
	}
	return described.FromUpdate(&sent)
}

// of returns the encoded description that holds for a described group; nil if none does.
func (ds *descriptions) of(g *kmsg.StreamsGroupDescribeResponseGroup) []byte {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.get(g.Group)
	if d == nil || d.request == nil {
		return nil
	}
	sent := func(m kmsg.StreamsGroupDescribeResponseGroupMember) bool { return m.MemberID == d.sender }
	if len(g.Members) > 0 && !slices.ContainsFunc(g.Members, sent) { // its session has expired
		d.wanted = true
		return nil
	}
	return d.request
}

// show adds the descriptions to a response, each at most once.
func (ds *descriptions) show(resp *kmsg.StreamsGroupDescribeResponse) {
	shown := map[string]bool{}
	for i := range resp.Groups {
		g := &resp.Groups[i]
		if g.ErrorCode != 0 || shown[g.Group] {
			continue
		}
		shown[g.Group] = true
		var sent kmsg.StreamsGroupTopologyDescriptionUpdateRequest
		if request := ds.of(g); request != nil && sent.ReadFrom(request) == nil {
			g.TopologyDescriptionStatus = descriptionAvailable
			g.TopologyDescription = &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{
				Subtopologies: sent.TopologyDescription.Subtopologies, GlobalStores: sent.TopologyDescription.GlobalStores,
			}
		}
	}
}

// describeWithDescriptions is a StreamsGroupDescribe request that asks for them.
type describeWithDescriptions struct {
	protocol.Request
	descriptions *descriptions
}

// Answer implements protocol.Request.
func (d describeWithDescriptions) Answer(res event.Result) kmsg.Response {
	resp := d.Request.Answer(res)
	d.descriptions.show(resp.(*kmsg.StreamsGroupDescribeResponse))
	return resp
}
