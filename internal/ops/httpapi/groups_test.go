package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

type manyGroups struct {
	fakeSource
	groups []GroupSummary
}

func (s *manyGroups) EachGroup(_ context.Context, visit func(GroupSummary)) error {
	for _, g := range s.groups {
		visit(g)
	}
	return nil
}

// randomGroups returns groups in the order of their names, and a source that has them shuffled.
func randomGroups(n int) ([]GroupSummary, *manyGroups) {
	random := rand.New(rand.NewPCG(1, 2))
	groups := make([]GroupSummary, n)
	for i := range groups {
		groups[i] = GroupSummary{Group: fmt.Sprintf("%06d-%s", i, []string{"billing", "audit"}[random.IntN(2)]), State: groupStates[random.IntN(len(groupStates))]}
	}
	src := &manyGroups{groups: slices.Clone(groups)}
	random.Shuffle(n, func(i, j int) { src.groups[i], src.groups[j] = src.groups[j], src.groups[i] })
	return groups, src
}

func getGroups(t *testing.T, h http.Handler, query string) (list Groups) {
	t.Helper()
	w := do(h, "GET", "/v1/groups?"+query)
	require.Equal(t, 200, w.Code, w.Body.String())
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &list))
	require.NotNil(t, list.Groups)
	return list
}

func TestPagesOfGroups(t *testing.T) {
	all, src := randomGroups(150)
	h := Handler(src, Options{}, zap.NewNop())
	require.Equal(t, Groups{Groups: all}, getGroups(t, h, ""))
	require.Equal(t, Groups{Groups: all}, getGroups(t, h, "_=1&%zz"), "released versions ignore the query")

	states := map[string]int{}
	for _, g := range all {
		states[g.State]++
	}
	where := func(keep func(GroupSummary) bool) []GroupSummary {
		return slices.DeleteFunc(slices.Clone(all), func(g GroupSummary) bool { return !keep(g) })
	}
	empty := where(func(g GroupSummary) bool { return g.State == "Empty" })
	for query, want := range map[string][]GroupSummary{
		"order=name":       all,
		"order=active":     append(where(func(g GroupSummary) bool { return g.State != "Empty" }), empty...),
		"state=empty":      empty,
		"contains=nothing": nil,
		"contains=BILL&state=Stable,Assigning": where(func(g GroupSummary) bool {
			return strings.HasSuffix(g.Group, "billing") && (g.State == "Stable" || g.State == "Assigning")
		}),
	} {
		for _, limit := range []int{1, 7, 75, 150, 151} {
			get := func(cursor string) Groups {
				return getGroups(t, h, fmt.Sprintf("%s&limit=%d&cursor=%s", query, limit, cursor))
			}
			var got []GroupSummary
			var last Groups
			for more, cursor := true, ""; more; more, cursor = last.Page.Next != "", last.Page.Next {
				list := get(cursor)
				require.Len(t, list.Groups, min(limit, len(want)-len(got)), query)
				require.Equal(t, GroupsPage{Offset: len(got), Matching: len(want), Total: len(all), States: states, Next: list.Page.Next, Previous: list.Page.Previous}, *list.Page)
				if cursor == "" {
					require.Empty(t, list.Page.Previous)
				} else {
					require.Equal(t, last, get(list.Page.Previous), query)
				}
				got, last = append(got, list.Groups...), list
			}
			require.Equal(t, want, got, query)
		}
	}
}

func TestCursorOutlivesItsGroup(t *testing.T) {
	src := &manyGroups{groups: []GroupSummary{{Group: ""}, {Group: "A\xfe"}, {Group: "A\xff"}, {Group: "b"}}}
	h := Handler(src, Options{}, zap.NewNop())
	next := getGroups(t, h, "limit=2").Page.Next
	require.Equal(t, 2, getGroups(t, h, "limit=2&cursor="+next).Page.Offset, "a name need not be UTF-8")
	src.groups = slices.Delete(src.groups, 2, 3)
	require.Equal(t, []GroupSummary{{Group: "b"}}, getGroups(t, h, "limit=2&cursor="+next).Groups)
	src.groups = src.groups[:2]
	beyond := getGroups(t, h, "limit=2&cursor="+next)
	require.Empty(t, beyond.Groups)
	require.Len(t, getGroups(t, h, "limit=2&cursor="+beyond.Page.Previous).Groups, 2)
}

func TestInvalidPageParameters(t *testing.T) {
	h := Handler(&fakeSource{}, Options{}, zap.NewNop())
	for query, want := range map[string]string{
		"limit=0":                 "limit is a number from 1 to 10000",
		"limit=10001":             "limit is a number from 1 to 10000",
		"limit=ten":               "limit is a number from 1 to 10000",
		"limit=1&limit=2":         "limit is given twice",
		"limit=1&after=g":         "there is no parameter after",
		"limit=%zz":               "cannot parse the query",
		"state=Stable,Gone":       "there is no state",
		"order=lag":               "order is name or active",
		"cursor=billing":          "cursor is not one",
		"cursor=%0A":              "cursor is not one",
		"cursor=AGc&order=active": "another order",
	} {
		w := do(h, "GET", "/v1/groups?"+query)
		require.Equal(t, 400, w.Code, query)
		require.Contains(t, w.Body.String(), want, query)
	}
}

func TestAFollowerGetsItsPageFromTheLeader(t *testing.T) {
	_, src := randomGroups(30)
	leader := Handler(src, Options{}, zap.NewNop())
	follower := Handler(&fakeSource{err: ErrUnavailable}, Options{Forward: func(_ context.Context, target string) (int, []byte, error) {
		w := do(leader, "GET", target)
		return w.Code, w.Body.Bytes(), nil
	}}, zap.NewNop())
	require.Equal(t, getGroups(t, leader, "limit=5&contains=audit"), getGroups(t, follower, "limit=5&contains=audit"))
}

func TestPageDoesNotHoldAllGroups(t *testing.T) {
	all, _ := randomGroups(20_000)
	p := newPager(groupsQuery{limit: 20, from: sortKey{name: all[10_000].Group}})
	for _, g := range all {
		p.add(g)
	}
	require.Less(t, cap(p.before.kept)+cap(p.after.kept), 200)
	require.Equal(t, all[10_000:10_020], p.page().Groups)
}

func FuzzGroupsQuery(f *testing.F) {
	f.Add("limit=2&cursor=AWc&order=active&state=Empty,Stable&contains=x")
	_, src := randomGroups(10)
	f.Fuzz(func(t *testing.T, raw string) {
		q, paged, err := parseGroupsQuery(raw)
		if !paged || err != nil {
			return
		}
		p := newPager(q)
		require.NoError(t, src.EachGroup(t.Context(), p.add))
		list := p.page()
		require.Len(t, list.Groups, min(q.limit, list.Page.Matching-list.Page.Offset))
	})
}
