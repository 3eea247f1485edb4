package transit

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// memberMemory is how long a silent member stays noted. It exceeds maxHold and the usual heartbeat intervals.
	memberMemory = 5 * time.Minute
	// maxNoteBytes bounds the notes. A member beyond it is not noted, which only delays its group's hand-over.
	maxNoteBytes = 64 << 20
	noteOverhead = 300 // bytes of a note, apart from its names
)

// Member is a gateway's report of a member.
type Member struct {
	ID string `json:"id"`
	// Released is the Route.Epoch in which the member has given up all partitions, with its commits answered; 0: it may own some.
	Released uint64 `json:"released,omitempty"`
	// Generation is its last generation or member epoch; 0: not known.
	Generation int32 `json:"generation,omitempty"`
	// Age is the time since the member's last request.
	Age time.Duration `json:"age"`
	// Joined is the time since it last joined Kafka's group without partitions; 0: that was not seen.
	Joined time.Duration `json:"joined,omitempty"`
	// Noted is the time since its first request at this gateway.
	Noted time.Duration `json:"noted,omitempty"`
	// Session is the session timeout of a classic member; 0: not known.
	Session time.Duration `json:"session,omitempty"`
	// Commits is only set for [Committers]. It has the time since the last commit, for [Member.CommitAge]. That of a
	// transaction is 0, since it may take effect at any time.
	Commits map[uint32]time.Duration `json:"commits,omitempty"`
}

// Merge combines the gateways' reports of a group, ordered by id. For each member the latest counts: it may have moved to a gateway that
// does not know of the hand-over yet, and have its partitions again.
func Merge(reports ...[]Member) []Member {
	all := slices.Concat(reports...)
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.Age, b.Age), cmp.Compare(a.Released, b.Released))
	})
	for i := len(all) - 2; i >= 0; i-- {
		if all[i].ID == all[i+1].ID {
			all[i].Joined = cmp.Or(all[i].Joined, all[i+1].Joined)
			all[i].Session = cmp.Or(all[i].Session, all[i+1].Session)
			all[i].Commits = latest(all[i].Commits, all[i+1].Commits)
		}
	}
	return slices.CompactFunc(all, func(a, b Member) bool { return a.ID == b.ID })
}

type memberKey struct{ group, id string }

func (k memberKey) size() int { return noteOverhead + len(k.group) + len(k.id) }

// note is the state of a member that its connections share: franz-go joins on one, and sends heartbeats on another.
type note struct {
	notedAt    time.Time
	seenAt     time.Time
	joinedAt   time.Time // see Member; zero: not seen
	released   uint64    // see Member
	generation int32     // see Member
	emptied    bool      // the gateway has answered its last JoinGroup, so the home's assignment is not the member's
	opaque     bool      // the gateway cannot write an assignment for it

	limits map[string]int32 // the partition counts to which its assignments as a leader were limited; never changed

	session    time.Duration // see Member
	joining    int           // its joins that wait at the home
	round      *round        // nil: its next join is for Kafka
	prompted   bool          // the gateway has made it join again
	handedBack bool          // the gateway has answered its last JoinGroup from round
	owesJoin   bool          // it has done so for the daemon; see [Conn.mustRejoin]
	commits    commitTimes   // only of Committers; Members.mu guards it
}

// rejoin notes a join that leads to the home's assignment.
func (n *note) rejoin() {
	n.released, n.emptied = 0, false
	n.prompted, n.handedBack, n.owesJoin = false, false, false
}

func (n note) roundBytes() int {
	if n.round == nil {
		return 0
	}
	return cap(n.round.response)
}

func (n note) exists() bool { return !n.seenAt.IsZero() }

func (n note) sinceJoin() time.Duration {
	if n.joinedAt.IsZero() {
		return 0
	}
	return time.Since(n.joinedAt)
}

// Members holds the members whose requests a home has accepted through this gateway. The zero value is ready, and is safe for
// concurrent use.
type Members struct {
	mu      sync.RWMutex
	groups  map[string]map[string]*note // no inner map is empty
	bytes   int                         // at most maxNoteBytes, but for the entries of anyPartition
	orders  map[string]leasedOrder      // by group
	sweptAt time.Time
}

// Report returns the members of a group, in no order.
func (m *Members) Report(group string) (members []Member) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, n := range m.groups[group] {
		if age := time.Since(n.seenAt); age < memberMemory {
			members = append(members, Member{
				ID: id, Released: n.released, Generation: n.generation, Age: age, Joined: n.sinceJoin(),
				Noted: time.Since(n.notedAt), Session: n.session, Commits: n.commits.ages(),
			})
		}
	}
	return members
}

func (m *Members) get(k memberKey) note {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if n := m.groups[k.group][k.id]; n != nil {
		return *n
	}
	return note{}
}

// has reports whether a note of a group matches.
func (m *Members) has(group string, matches func(*note) bool) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, n := range m.groups[group] {
		if matches(n) {
			return true
		}
	}
	return false
}

func (m *Members) endJoin(k memberKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.groups[k.group][k.id]; n != nil && n.joining > 0 {
		n.joining--
	}
}

// update notes a request of a member that its home knows.
func (m *Members) update(k memberKey, change func(*note)) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweep(now)
	n := m.groups[k.group][k.id]
	if n == nil {
		if m.bytes+k.size() > maxNoteBytes {
			return
		}
		if m.groups == nil {
			m.groups = make(map[string]map[string]*note)
		}
		if m.groups[k.group] == nil {
			m.groups[strings.Clone(k.group)] = make(map[string]*note)
		}
		n = &note{notedAt: now}
		m.groups[k.group][strings.Clone(k.id)] = n
		m.bytes += k.size()
	}
	n.seenAt = now
	m.bytes -= n.roundBytes()
	change(n)
	if m.bytes+n.roundBytes() > maxNoteBytes {
		n.round = nil
	}
	m.bytes += n.roundBytes()
}

func (m *Members) sweep(now time.Time) {
	if now.Sub(m.sweptAt) < time.Minute {
		return
	}
	m.sweptAt = now
	for group, members := range m.groups {
		for id, n := range members {
			if now.Sub(n.seenAt) >= memberMemory {
				delete(members, id)
				m.bytes -= memberKey{group, id}.size() + n.roundBytes() + n.commits.size()
			}
		}
		if len(members) == 0 {
			delete(m.groups, group)
		}
	}
}
