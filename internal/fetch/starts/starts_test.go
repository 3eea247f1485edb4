package starts

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRequestsForGroupsWithoutMembersAreBounded(t *testing.T) {
	now := time.Unix(1, 0)
	b := &Book{Now: func() time.Time { return now }}
	ask := func(group, clientID string) {
		b.ToldAssigned(Key{Group: group}, Reader{ClientID: clientID}, func() []Reader { return nil })
	}
	keep := func() { b.Keep(func(_ Key, assigned bool) bool { return assigned }) }
	for i := range maxAssigned + 10 {
		ask(strconv.Itoa(i), "first")
	}
	keep()
	require.Len(t, b.pages, maxAssigned)
	ask("0", "first")
	require.False(t, b.pages[Key{Group: "0"}].lost)
	ask("0", "second")
	require.True(t, b.pages[Key{Group: "0"}].lost, "a reader without room may have begun sooner")

	now = now.Add(assignedFor)
	keep()
	ask("late", "first")
	require.Len(t, b.pages, 1)
}
