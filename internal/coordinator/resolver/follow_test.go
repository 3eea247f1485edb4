package resolver

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestUnknownTopicsOfAGiantSubscriptionAreAskedForRarely: the known ones are asked for each time, and so are a few unknown ones;
// of very many the new ones at once, and the others after a while.
func TestUnknownTopicsOfAGiantSubscriptionAreAskedForRarely(t *testing.T) {
	const every = 5 * time.Second
	exists := map[string]bool{"a": true}
	known := func(name string) bool { return exists[name] }
	now := time.Unix(1000, 0)
	f := follower{unknown: make(map[string]struct{})}
	ask := func(subscribed []string, changed bool) int {
		names := f.wanted(now, subscribed, known, changed)
		f.noteUnknown(now, subscribed, known, every)
		return len(names)
	}
	require.Equal(t, 2, ask([]string{"a", "b"}, false))
	now = now.Add(every)
	require.Equal(t, 2, ask([]string{"a", "b"}, false), "who subscribes before the topic exists waits no longer than that")

	giant := []string{"a"}
	for i := range 2000 {
		giant = append(giant, fmt.Sprint("missing-", i))
	}
	require.Equal(t, 2000, ask(giant, true))
	require.Zero(t, ask(giant, true), "another member with the same subscription")
	require.Equal(t, 1, ask(append(giant, "new"), true))
	now = now.Add(every)
	require.Equal(t, 1, ask(giant, false), "the one that exists")
	now = now.Add(20 * every)
	require.Equal(t, 2001, ask(giant, false))
}
