package scale

import (
	"regexp"
	"slices"
	"strings"
)

// Role is the task of a client within Kafka Streams, as its client id shows it.
type Role uint8

// The roles. All but Outside are in the scope of their application.
const (
	Outside  Role = iota // a producer, the global consumer, or no client of Kafka Streams
	Consumer             // the member of the group, which reads the inputs
	Restorer             // reads changelogs
	Admin
)

// RoleOf returns the role of a client, and the client.id from which Kafka Streams has derived its id. It is cheap enough for each request.
func RoleOf(clientID string) (role Role, base string) {
	if base, ok := strings.CutSuffix(clientID, "-admin"); ok {
		return Admin, base
	}
	thread, consumes := strings.CutSuffix(clientID, "-consumer")
	if !consumes {
		return Outside, ""
	}
	thread, restores := strings.CutSuffix(thread, "-restore")
	unnumbered := strings.TrimRight(thread, "0123456789")
	base, ok := strings.CutSuffix(unnumbered, "-StreamThread-")
	if !ok && restores {
		base, ok = strings.CutSuffix(unnumbered, "-StateUpdater-")
	}
	switch {
	case !ok || unnumbered == thread:
		return Outside, ""
	case restores:
		return Restorer, base
	}
	return Consumer, base
}

// processID follows the application's id in a default client.id.
var processID = regexp.MustCompile(`^-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

const (
	anyProcessID    = "-00000000-0000-0000-0000-000000000000"
	processIDLength = len(anyProcessID)
)

// InScope reports whether a client belongs to the application, and is shown its virtual partitions.
func (a *App) InScope(clientID string) bool {
	role, base := RoleOf(clientID)
	rest, named := strings.CutPrefix(base, a.Name)
	return role != Outside && (a.hasPrefixOf(base) || named && processID.MatchString(rest))
}

// hasPrefixOf reports whether a declared prefix covers a client.id. A default one, NAME-UUID, names its own application, so with
// [App.SparesDefaults] the prefix must go beyond the name.
func (a *App) hasPrefixOf(clientID string) bool {
	nameEnd := len(clientID) - processIDLength
	return slices.ContainsFunc(a.ClientIDs, func(prefix string) bool {
		return strings.HasPrefix(clientID, prefix) && (!a.SparesDefaults || len(prefix) > nameEnd || !processID.MatchString(clientID[nameEnd:]))
	})
}

// CanSpareDefaults reports whether the application has prefixes, and keeps these clients in its scope with [App.SparesDefaults].
func (a *App) CanSpareDefaults(clientIDs []string) bool {
	narrow := App{Name: a.Name, ClientIDs: a.ClientIDs, SparesDefaults: true}
	return len(a.ClientIDs) > 0 && !slices.ContainsFunc(clientIDs, func(id string) bool { return !narrow.InScope(id) })
}

// OfClient returns the application in whose scope a client is, or nil. Scopes do not overlap. It runs for each fetch, so a default
// client id is looked up by name; only the declared prefixes are compared one by one.
func (as Apps) OfClient(clientID string) *App {
	role, base := RoleOf(clientID)
	if role == Outside {
		return nil
	}
	if a := as.Named(base[:max(0, len(base)-processIDLength)]); a != nil && a.InScope(clientID) {
		return a
	}
	for _, a := range as {
		if len(a.ClientIDs) > 0 && a.hasPrefixOf(base) {
			return a
		}
	}
	return nil
}

// overlaps reports whether a client could be in the scopes of both applications.
func (a *App) overlaps(b *App) bool {
	covers := func(a, b *App) bool {
		return a.hasPrefixOf(b.Name+anyProcessID) || slices.ContainsFunc(b.ClientIDs, a.hasPrefixOf)
	}
	return covers(a, b) || covers(b, a)
}
