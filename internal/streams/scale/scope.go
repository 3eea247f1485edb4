package scale

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// scopedClient matches the client ids that Kafka Streams derives for its consumers and its admin client, and captures their base.
	// Producers and the global consumer see real partitions.
	scopedClient = regexp.MustCompile(`^(.*)-(?:StreamThread-\d+-consumer|(?:StreamThread|StateUpdater)-\d+-restore-consumer|admin)$`)
	processID    = regexp.MustCompile(`^-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// InScope reports whether a client belongs to the application, and is shown its virtual partitions.
func (a *App) InScope(clientID string) bool {
	rest, named := strings.CutPrefix(clientID, a.Name)
	if !named && !a.hasPrefixOf(clientID) {
		return false
	}
	match := scopedClient.FindStringSubmatch(clientID)
	if match == nil {
		return false
	}
	base := match[1]
	return a.hasPrefixOf(base) || named && processID.MatchString(strings.TrimSuffix(rest, clientID[len(base):]))
}

func (a *App) hasPrefixOf(clientID string) bool {
	return slices.ContainsFunc(a.ClientIDs, func(prefix string) bool { return strings.HasPrefix(clientID, prefix) })
}

// OfClient returns the application in whose scope a client is, or nil. Scopes do not overlap.
func (as Apps) OfClient(clientID string) *App {
	for _, a := range as {
		if a.InScope(clientID) {
			return a
		}
	}
	return nil
}

// overlaps reports whether a client could be in the scopes of both applications.
func (a *App) overlaps(b *App) bool {
	covers := func(a, b *App) bool {
		return a.hasPrefixOf(b.Name+"-") || slices.ContainsFunc(b.ClientIDs, a.hasPrefixOf)
	}
	return covers(a, b) || covers(b, a)
}
