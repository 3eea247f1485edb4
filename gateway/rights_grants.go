package gateway

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/rights"
)

const (
	// deniedFor is how long a refusal is believed at most: whoever adds the missing right looks at once whether it helps.
	deniedFor = time.Second
	// maxGrants bounds what is remembered for one connection; beyond it everything is asked anew.
	maxGrants = 10_000
)

// right is something that a client may do, or may not.
type right struct {
	kind rights.Kind
	op   rights.Operation
	name string
}

// grant is Kafka's last word on a right of one client, or of all that have no login.
type grant struct {
	right
	word  atomic.Int64 // when Kafka said it, by the server's clock, times two; odd: it was yes. 0: never
	asked atomic.Int64 // when it was asked last, if it has not answered that; 0: it has
}

// clock is the time since the server was made, in nanoseconds, and never 0.
func (s *Server) clock() int64 { return int64(time.Since(s.since)) + 1 }

// told notes what Kafka has said to a question of some time; its answer may have lain about. Neither yes nor no changes nothing.
func (g *grant) told(v rights.Verdict, at int64) {
	switch v {
	case rights.Allowed:
		g.word.Store(at<<1 | 1)
	case rights.Denied:
		g.word.Store(at << 1)
	case rights.Unknown:
	}
	g.asked.Store(0)
}

// verdict is what is known at a time; Unknown: Kafka has to be asked. A yes is good for as long as Kafka leaves a question unanswered.
func (g *grant) verdict(now int64, cache time.Duration) rights.Verdict {
	word := g.word.Load()
	age := time.Duration(now - word>>1)
	switch {
	case word == 0:
	case word&1 == 0 && age < min(deniedFor, cache):
		return rights.Denied
	case word&1 == 1 && (age < cache || cache > 0 && g.asked.Load() != 0):
		return rights.Allowed
	}
	return rights.Unknown
}

// last is what counts when Kafka has been asked, and may not have answered: a yes, however old. A no may have been taken back.
func (g *grant) last(since int64) rights.Verdict {
	word := g.word.Load()
	switch {
	case word&1 == 1:
		return rights.Allowed
	case word != 0 && since-word>>1 < int64(deniedFor):
		return rights.Denied
	}
	return rights.Unknown
}

// ages says whether it is time to ask again, so that nobody has to wait for that.
func (g *grant) ages(now int64, cache time.Duration) bool {
	return g.asked.Load() == 0 && time.Duration(now-g.word.Load()>>1) > cache/2
}

// grant returns what is known of a right; its name may belong to a request.
func (l *link) grant(r right) *grant {
	if g := l.grants[r]; g != nil {
		return g
	}
	if l.grants == nil || len(l.grants) >= maxGrants {
		l.grants = make(map[right]*grant)
	}
	r.name = strings.Clone(r.name)
	g := &grant{right: r}
	if l.login == nil {
		g = l.srv.anonymous.grant(r)
	}
	l.grants[r] = g
	return g
}

// behind returns the resource that Kafka knows: a view has the rights of its topic.
func (s *Server) behind(r right) string {
	if r.kind == rights.Topic {
		if v := s.dir.Views().Named(r.name); v != nil {
			return v.Topic
		}
	}
	return r.name
}

// probes returns the questions to a broker about grants of one kind, with the grants that each is about.
func (s *Server) probes(grants []*grant, broker int32) []asked {
	names := make([]string, len(grants))
	for i, g := range grants {
		names[i] = s.behind(g.right)
	}
	var out []asked
	for _, p := range rights.Probes(grants[0].kind, grants[0].op, names, func(key int16) int16 { return s.dir.MaxVersion(key, broker) }) {
		out = append(out, asked{probe: p, grants: grants[:len(p.Names)]})
		grants = grants[len(p.Names):]
	}
	return out
}

// asked is a probe with what depends on its answer.
type asked struct {
	probe  rights.Probe
	grants []*grant
	corr   int32
	at     int64  // when, by the server's clock
	after  uint64 // how many answers to the client's requests come before this one
}
