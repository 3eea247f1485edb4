package clients

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Only ApiVersions has the version of a client, so only its daemon knows it. `streams scale` asks each daemon for what it has seen.

const (
	maxSightings     = 20_000 // beyond this, each new one replaces any other
	maxSightingBytes = 512
	maxShown         = 1_000
)

type streamThread struct{ group, clientID string }

// streamsVersions has the members of classic Kafka Streams groups, also those that have stopped.
type streamsVersions struct {
	mu   sync.Mutex
	seen map[streamThread]scale.Sighting
}

// noteVersion takes a request that Kafka's ACLs allow.
func (cn *Conn) noteVersion(clientID string, msg kmsg.Request) {
	var group string
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		group = req.Group
	case *kmsg.HeartbeatRequest:
		group = req.Group
	}
	role, _ := scale.RoleOf(clientID)
	if role != scale.Consumer || group == "" || cn.version == "" || len(group)+len(clientID)+len(cn.version) > maxSightingBytes {
		return
	}
	thread, v := streamThread{strings.Clone(group), strings.Clone(clientID)}, &cn.registry.versions
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.seen == nil {
		v.seen = map[streamThread]scale.Sighting{}
	}
	for other := range v.seen {
		if len(v.seen) < maxSightings {
			break
		}
		delete(v.seen, other)
	}
	v.seen[thread] = scale.Sighting{ClientID: thread.clientID, Version: cn.version, At: time.Now().UnixMilli()}
}

// StreamsVersions returns the latest sightings of a group's members.
func (reg *Registry) StreamsVersions(group string) (all []scale.Sighting) {
	reg.versions.mu.Lock()
	for thread, s := range reg.versions.seen {
		if thread.group == group {
			all = append(all, s)
		}
	}
	reg.versions.mu.Unlock()
	slices.SortFunc(all, func(a, b scale.Sighting) int { return cmp.Compare(b.At, a.At) })
	return all[:min(len(all), maxShown)]
}
