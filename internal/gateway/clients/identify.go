package clients

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// find returns the first library that matches, or nil.
func find(matches func(*Library) bool) *Library {
	if i := slices.IndexFunc(libraries, matches); i >= 0 {
		return libraries[i]
	}
	return nil
}

func (l *Library) hasID(clientID string) bool { return l.defaultID != "" && clientID == l.defaultID }

func (l *Library) hasPrefix(clientID string) bool {
	return l.idPrefix != "" && strings.HasPrefix(clientID, l.idPrefix)
}

// Identify takes the library of the connection from its ApiVersions request.
func (cn *Conn) Identify(req *kmsg.ApiVersionsRequest) {
	l := find(func(l *Library) bool { return slices.Contains(l.names, req.ClientSoftwareName) })
	switch {
	case l != nil:
	case req.Version == 0:
		l = unnamedV0
	case req.ClientSoftwareName == "":
		l = unnamed
	default:
		l = renamed
	}
	cn.library.Store(l)
	cn.version = strings.Clone(req.ClientSoftwareVersion[:min(len(req.ClientSoftwareVersion), maxSightingBytes)])
}

// Library returns the library as far as ApiVersions has shown it; never nil. Any goroutine may call it.
func (cn *Conn) Library() *Library { return cn.library.Load() }

// libraryOf is Library, but without a known name it also goes by the client id and the version of a request.
func (cn *Conn) libraryOf(clientID string, key kmsg.Key, version int16) *Library {
	stated := cn.Library()
	if stated.names != nil {
		return stated
	}
	guess := find(func(l *Library) bool { return l.hasID(clientID) })
	if guess == nil && stated == unnamed {
		guess = find(func(l *Library) bool {
			newest, ok := l.newest[key]
			return ok && version == newest
		})
	}
	return cmp.Or(guess, stated)
}

// refreshOf returns how a member on this connection refreshes its Metadata.
func (cn *Conn) refreshOf(clientID string) lane.Refresh {
	if refresh := cn.Library().refresh; refresh != lane.RefreshUnknown {
		return refresh
	}
	if l := find(func(l *Library) bool { return l.skipsName && (l.hasID(clientID) || l.hasPrefix(clientID)) }); l != nil {
		return l.refresh
	}
	return lane.RefreshOnExpiry // it must outweigh a known library with the same client id
}

// KnowsLibrary reports whether a Fetch request comes from a library whose habits the daemon knows.
func (cn *Conn) KnowsLibrary(clientID string, fetchVersion int16) bool {
	return cn.libraryOf(clientID, kmsg.Fetch, fetchVersion).refresh != lane.RefreshUnknown ||
		find(func(l *Library) bool { return l.hasPrefix(clientID) }) != nil
}

// Format returns the marker for a Fetch response of a version, and the codecs that the client may be unable to decompress in it.
func (cn *Conn) Format(fetchVersion int16) (marker cache.Marker, lacks split.Codecs) {
	const versionZstd = 10
	l := cn.Library()
	if l == unnamedV0 {
		l = cmp.Or(find(func(l *Library) bool { return l.fetchesAfterV0.has(fetchVersion) }), l)
	}
	switch {
	case !l.allCodecs:
		lacks = split.Snappy | split.LZ4 | split.Zstd
	case fetchVersion < versionZstd:
		lacks = split.Zstd
	}
	return l.marker, lacks
}

// IsTool reports whether a client id is that of Kafka's own tools. They look for a topic in the list of all topics before they describe,
// alter or delete it.
func IsTool(clientID string) bool { return strings.HasPrefix(clientID, "adminclient-") }
