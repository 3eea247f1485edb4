package laneconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestSetRefuses(t *testing.T) {
	var many []string
	for i := range lane.MaxDeadLetterTopics + 1 {
		many = append(many, fmt.Sprint(i))
	}
	for _, c := range [][3]string{
		{Mode, "default", "must be on"},
		{Force, "1", "true or false"},
		{DeadLetterTopics, "a,,b", "legal topic name"},
		{DeadLetterTopics, strings.Join(many, ","), "at most 64"},
		{ParkAfter, "1m", "milliseconds"},
		{ParkAfter, "-1", "between"},
		{Status, "", "no config"},
	} {
		require.ErrorContains(t, Set(new(NoChange()), c[0], &c[1]), c[2])
	}
}

// An accepted value is valid, and is described in a form that sets the same again.
func FuzzSet(f *testing.F) {
	for i, value := range []string{"no-merge", "TRUE", "false", "b, a,b", "60000"} {
		f.Add(uint8(i), value)
	}
	f.Fuzz(func(t *testing.T, which uint8, value string) {
		name := Writable[int(which)%len(Writable)]
		first, second := NoChange(), NoChange()
		if Set(&first, name, &value) != nil {
			return
		}
		require.NoError(t, first.Validate())
		described, _ := (&Group{Mode: first.Mode.String(), Options: first.Options}).Config(name)
		require.NoError(t, Set(&second, name, &described))
		require.Equal(t, first, second)
		require.ErrorContains(t, Set(&second, name, nil), "twice")
	})
}
