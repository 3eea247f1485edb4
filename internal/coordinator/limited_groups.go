package coordinator

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// limitedGroups are the groups whose rate is limited, with what their members hold. The loop writes them, and each fetch reads them.
type limitedGroups struct {
	rates atomic.Pointer[map[string]int32] // by group; it is replaced, never changed

	mu       sync.RWMutex
	byClient map[lane.Client][]lane.RateLimit // a list is replaced, never changed
	clients  map[string][]lane.Client         // by group
}

func (s *limitedGroups) all() map[string]int32 {
	if rates := s.rates.Load(); rates != nil {
		return *rates
	}
	return nil
}

// follow takes a group that has changed.
func (s *limitedGroups) follow(m *group.Machine, name string) {
	rate, before := m.MaxRate(name), s.all()[name]
	if rate == 0 && before == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clients == nil {
		s.byClient, s.clients = make(map[lane.Client][]lane.RateLimit), make(map[string][]lane.Client)
	}
	for _, c := range s.clients[name] {
		s.byClient[c] = slices.DeleteFunc(slices.Clone(s.byClient[c]), func(l lane.RateLimit) bool { return l.Group == name })
		if len(s.byClient[c]) == 0 {
			delete(s.byClient, c)
		}
	}
	delete(s.clients, name)
	if im := m.Image().Group(name); im != nil && rate > 0 {
		for c, limit := range rateLimitsOf(m.Image(), im, rate) {
			s.byClient[c] = append(slices.Clip(s.byClient[c]), *limit)
			s.clients[name] = append(s.clients[name], c)
		}
	}
	if rate != before {
		rates := map[string]int32{}
		maps.Copy(rates, s.all())
		rates[name] = rate
		maps.DeleteFunc(rates, func(_ string, r int32) bool { return r == 0 })
		s.rates.Store(&rates)
	}
}

// load follows an image that has replaced the last one.
func (s *limitedGroups) load(m *group.Machine) {
	for _, name := range slices.AppendSeq(m.Image().SwitchedGroups(), maps.Keys(s.all())) {
		s.follow(m, name)
	}
}

func rateLimitsOf(st *image.State, im *image.Group, rate int32) map[lane.Client]*lane.RateLimit {
	limits := make(map[lane.Client]*lane.RateLimit)
	of := func(member int) *lane.RateLimit { return limits[lane.Client(im.Members[member].Client)] }
	for i := range im.Members {
		limits[lane.Client(im.Members[i].Client)] = &lane.RateLimit{
			Group: im.Name, Rate: rate, Generation: im.Generation, Held: make(map[string][]int32),
		}
	}
	st.EachHeld(im, func(member int, topic string, _, number int32) {
		of(member).Held[topic] = append(of(member).Held[topic], number)
	})
	for _, l := range limits {
		for _, numbers := range l.Held {
			slices.Sort(numbers)
		}
	}
	im.EachRevoking(func(member int, topic string) {
		if l := of(member); !slices.Contains(l.Revoking, topic) {
			l.Revoking = append(l.Revoking, topic)
		}
	})
	return limits
}

// MaxRates returns the rates of the limited groups, which the caller must not change. Any goroutine may call it.
func (l *Loop) MaxRates() map[string]int32 { return l.core.assigned.limited.all() }

// RateLimits returns the limits of the groups that have a client as a member; nil if there are none. Any goroutine may call it.
func (l *Loop) RateLimits(c lane.Client) []lane.RateLimit {
	s := &l.core.assigned.limited
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byClient[c]
}
