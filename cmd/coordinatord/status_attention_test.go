package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

func TestThousandsOfUnguardedGroupsHideNoOtherProblem(t *testing.T) {
	var l attention.List
	for i := range 2000 {
		l.Add(&attention.Group{Name: fmt.Sprint("g", i), Unguarded: "it has no guard member"})
	}
	l.Add(&attention.Group{Name: "wide", LaneLimits: []string{"too many"}})
	l.Sort()
	text := attentionText(&l)
	require.Equal(t, maxUnguardedShown, strings.Count(text, ": unguarded: it has no guard member\n"))
	require.Contains(t, text, "wide: lanes withheld")
	require.Contains(t, text, "and 1990 more unguarded groups")
}
