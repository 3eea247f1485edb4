package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// plainMember is an unmodified consumer: one thread that handles one record after another and joins in between.
type plainMember struct {
	*process
	topics  []string
	parts   []*consumed
	turn    int
	running *handler
	out     bool          // a commit is out
	repeat  time.Duration // when all is committed again
	revokes bool          // a cooperative member gives up something before it joins again
	final   bool          // has committed what it was to before it joins
	leads   bool          // a classic generation, and so watches the topics
	shape   int           // of the topics, when it assigned
	late    int           // of a thousand, how many commits are left out before it gives up
}

// consumed is a partition that a plain member has.
type consumed struct {
	part    *partition
	at      int64 // of the next record; -1: not known yet
	epoch   int32 // the leader epoch of what it was read in
	told    int64 // the last commit
	revoked bool
}

func (m *plainMember) describe(j *event.Join) {
	name, owned := "range", []image.PartitionSet(nil)
	if m.eager {
		m.parts = nil // given up before JoinGroup is sent
	} else {
		name = "cooperative-sticky"
		m.parts = slices.DeleteFunc(m.parts, func(c *consumed) bool { return c.revoked || c.part.topic.gone })
		owned = m.owned()
	}
	j.Protocols = []image.Protocol{{Name: name, Metadata: subscription(m.topics, owned)}}
	j.Subscription = &event.Subscription{Topics: m.topics, Owned: owned, Cooperative: !m.eager}
	m.final = false
}

func (m *plainMember) owned() []image.PartitionSet {
	var sets []image.PartitionSet
	m.sort()
	for _, c := range m.parts {
		n := len(sets)
		if n == 0 || sets[n-1].Topic != c.part.topic.name {
			sets = append(sets, image.PartitionSet{Topic: c.part.topic.name})
			n++
		}
		sets[n-1].Partitions = append(sets[n-1].Partitions, c.part.number)
	}
	return sets
}

func (m *plainMember) sort() {
	slices.SortFunc(m.parts, func(a, b *consumed) int {
		if a.part.topic != b.part.topic {
			return slices.Compare([]byte(a.part.topic.name), []byte(b.part.topic.name))
		}
		return int(a.part.number - b.part.number)
	})
}

// ready is true between two records, after the last commit of what it gives up.
func (m *plainMember) ready() bool {
	if m.running != nil || m.inTxn {
		return false
	}
	if m.out || m.id == "" || m.final || m.producer != nil || len(m.parts) == 0 {
		return !m.out
	}
	m.final = true
	if m.dice.chance(m.late) {
		return true
	}
	m.sendCommit()
	return !m.out
}

// assign is the leader's work in a classic generation.
func (m *plainMember) assign(r event.JoinResult) []image.Assignment {
	if m.leads = r.Leader == r.MemberID && len(r.Members) > 0; !m.leads {
		return nil
	}
	m.shape = m.w.kafka.shape
	given := make(map[string][]*partition)
	owner := make(map[*partition]string)
	for _, mb := range r.Members {
		_, owned := subscribed(mb.Metadata)
		for _, o := range owned {
			for _, n := range o.Partitions {
				if p := m.w.kafka.partition(o.Topic, n); p != nil {
					owner[p] = mb.MemberID
				}
			}
		}
	}
	for _, t := range m.w.kafka.topics {
		if t == nil {
			continue
		}
		var who []string
		for _, mb := range r.Members {
			if topics, _ := subscribed(mb.Metadata); slices.Contains(topics, t.name) {
				who = append(who, mb.MemberID)
			}
		}
		slices.Sort(who)
		for i, p := range t.parts {
			if len(who) == 0 {
				continue
			}
			to := who[i%len(who)]
			if has, ok := owner[p]; ok && has != to && !m.eager {
				continue // it is given up first, and assigned in the generation after
			}
			given[to] = append(given[to], p)
		}
	}
	out := make([]image.Assignment, len(r.Members))
	for i, mb := range r.Members {
		out[i] = image.Assignment{MemberID: mb.MemberID, Bytes: assignmentBytes(given[mb.MemberID])}
	}
	return out
}

// synced takes an assignment.
func (m *plainMember) synced(r event.SyncResult) bool {
	var sets []image.PartitionSet
	switch {
	case r.Shared != nil && r.Shared.Range:
		return false
	case r.Shared != nil:
		for _, t := range r.Shared.Topics {
			set := image.PartitionSet{Topic: t.Topic}
			for _, p := range t.Partitions {
				set.Partitions = append(set.Partitions, p.Partition)
			}
			sets = append(sets, set)
		}
	default:
		sets = assignedParts(r.Assignment)
	}
	m.revokes = false
	var kept, fresh []*consumed
	for _, s := range sets {
		for _, n := range s.Partitions {
			p := m.w.kafka.partition(s.Topic, n)
			if p == nil {
				continue
			}
			if i := slices.IndexFunc(m.parts, func(c *consumed) bool { return c.part == p }); i >= 0 {
				kept = append(kept, m.parts[i])
				m.parts = slices.Delete(m.parts, i, i+1)
				continue
			}
			c := &consumed{part: p, at: -1, told: -1}
			fresh = append(fresh, c)
		}
	}
	for _, c := range m.parts { // what is left is to be given up
		c.revoked = true
		kept = append(kept, c)
		m.revokes = true // even if the topic was deleted since: others know of it by its name
	}
	m.parts = slices.Concat(kept, fresh)
	m.fetch()
	if m.revokes {
		m.wantJoin()
	}
	return true
}

// fetch asks where to begin.
func (m *plainMember) fetch() {
	var ask []image.PartitionSet
	m.sort()
	for _, c := range m.parts {
		if c.at < 0 && !c.part.topic.gone {
			n := len(ask)
			if n == 0 || ask[n-1].Topic != c.part.topic.name {
				ask = append(ask, image.PartitionSet{Topic: c.part.topic.name})
				n++
			}
			ask[n-1].Partitions = append(ask[n-1].Partitions, c.part.number)
		}
	}
	if len(ask) == 0 {
		return
	}
	f := event.Fetch{ClientID: &m.client.ID, RequireStable: m.producer != nil, Groups: []event.FetchGroup{{Group: groupName, MemberEpoch: -1, Topics: ask}}}
	for _, a := range ask {
		f.Groups[0].IDs = append(f.Groups[0].IDs, m.w.kafka.byName(a.Topic).id)
	}
	gen := m.gen
	m.conn.send("fetch", func(id event.ReqID) event.Event { f.Req = id; return f }, m.w.ep.Setting.Session/2, func(res event.Result) {
		if gen != m.gen {
			return
		}
		r, ok := res.(event.FetchResult)
		if !ok || r.Groups[0].Code != image.None {
			m.after(m.again(), m.fetch)
			return
		}
		unstable := false
		for _, t := range r.Groups[0].Topics {
			for _, p := range t.Partitions {
				if p.Code == image.UnstableOffsetCommit {
					unstable = true
				} else {
					m.begin(t.Topic, p)
				}
			}
		}
		if unstable {
			m.after(m.beat()/2, m.fetch)
		}
		m.goOn()
	})
}

func (m *plainMember) begin(name string, p event.FetchedPartition) {
	for _, c := range m.parts {
		if c.part.topic.name != name || c.part.number != p.Partition || c.at >= 0 || c.part.topic.gone {
			continue
		}
		if p.Offset < 0 || p.Offset < c.part.start {
			c.at = c.part.start // its reset policy is earliest
		} else {
			c.at = c.part.validate(position(p.Offset, p.LeaderEpoch))
		}
		c.epoch = c.part.epoch()
		c.told = c.at
		c.part.beginsWhole(c.at)
	}
}

// lost drops everything.
func (m *plainMember) lost() {
	m.parts, m.final = nil, false
}

// pump handles the next record of the partitions in turn.
func (m *plainMember) pump() {
	if m.leads && m.shape != m.w.kafka.shape {
		m.wantJoin()
	}
	if m.running != nil {
		return
	}
	if m.stand == leaving {
		if m.depart() {
			m.sayGoodbye()
		}
		return
	}
	if m.stand == joining && (m.rejoin || m.eager) {
		return
	}
	if m.producer != nil {
		m.transact()
		return
	}
	for range m.parts {
		m.turn++
		c := m.parts[m.turn%len(m.parts)]
		if c.at < 0 || c.revoked || c.part.topic.gone {
			continue
		}
		if now := c.part.epoch(); now != c.epoch { // the broker says so to whoever fetches in an older epoch (KIP-320)
			c.at, c.epoch = min(c.at, c.part.forkedAt(c.epoch)), now
		}
		c.at = max(c.at, c.part.start)
		if c.at >= c.part.end() {
			continue
		}
		offset, epoch := c.at, c.part.epoch()
		m.running = m.handle(c.part.records[offset].key, offset, "", 0, func(*handler) {
			m.running = nil
			if c.at == offset && c.part.epoch() == epoch {
				c.at++
			}
		})
		return
	}
}

// commit tells how far it is.
func (m *plainMember) commit() {
	if m.out || m.id == "" || m.stand != settled || m.producer != nil {
		return
	}
	m.sendCommit()
}

func (m *plainMember) sendCommit() {
	again := m.w.now >= m.repeat // as automatic commits do: a late one may have counted after the last
	if again {
		m.repeat = m.w.now + repeatCommits
	}
	c := &event.Commit{Version: 10, Group: groupName, MemberID: m.id, InstanceID: m.instance, Generation: m.gen, Retention: -1}
	var parts []*consumed
	m.sort()
	for _, p := range m.parts {
		if p.at < 0 || p.at == p.told && !again || p.part.topic.gone {
			continue
		}
		n := len(c.Topics)
		if n == 0 || c.Topics[n-1].Name != p.part.topic.name {
			// By id, as from version 10 on: by name it could count for another topic of that name.
			c.Topics = append(c.Topics, image.OffsetTopic{Name: p.part.topic.name, ID: p.part.topic.id})
			n++
		}
		pos := position(p.at, p.epoch)
		c.Topics[n-1].Partitions = append(c.Topics[n-1].Partitions,
			image.OffsetPartition{Partition: p.part.number, Offset: pos.Offset, LeaderEpoch: pos.LeaderEpoch})
		parts = append(parts, p)
	}
	if len(parts) == 0 {
		return
	}
	m.out = true
	at := make([]int64, len(parts))
	for i, p := range parts {
		at[i] = p.at
	}
	sent, gen, before := m.w.now, m.gen, m.stand
	m.conn.send("commit", served(c), m.w.ep.Setting.Session/2, func(res event.Result) {
		m.out = false
		r, ok := res.(*event.CommitResult)
		if ok && gen == m.gen {
			m.committed(r, parts, at, before)
			if r.Code != image.None {
				m.heard(r.Code, sent)
			}
		}
		m.goOn()
	})
}

func (m *plainMember) committed(r *event.CommitResult, parts []*consumed, at []int64, before condition) {
	for i, p := range parts {
		code := r.Code
		if code == image.None && r.Partitions != nil {
			code = r.Partitions[i]
		}
		stale := code == image.RebalanceInProgress || code == image.IllegalGeneration
		switch {
		case code == image.None:
			p.told = at[i]
		case stale && before == settled && r.Code == image.None:
			m.wantJoin()
		}
	}
}

// depart commits for the last time; true: that is done.
func (m *plainMember) depart() bool { return m.ready() }

// rewind goes back by so many records where it can, and says so at once.
func (m *plainMember) rewind(by int64) {
	if m.stand != settled || m.out || m.running != nil || m.inTxn {
		return
	}
	rewound := false
	for _, c := range m.parts {
		if to := max(c.at-by, c.part.start); c.at > to && !c.revoked {
			c.part.mayRepeat(to, c.at)
			c.at, rewound = to, true
		}
	}
	if rewound {
		m.w.stats.add(Rewind)
		m.sendCommit()
	}
}

func (m *plainMember) reads(p *partition) bool {
	return slices.ContainsFunc(m.parts, func(c *consumed) bool { return c.part == p })
}
