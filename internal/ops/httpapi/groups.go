package httpapi

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Bounds of the parameter limit.
const (
	defaultPageSize = 100
	maxPageSize     = 10_000
)

const stateEmpty = "Empty"

var (
	groupsParameters = []string{"limit", "cursor", "contains", "state", "order"}
	groupStates      = []string{stateEmpty, "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady", "Stable", StateUnknown}
)

// groups serves all groups or, with parameters, one page of them.
func (h *handlers) groups(w http.ResponseWriter, r *http.Request) {
	q, paged, err := parseGroupsQuery(r.URL.RawQuery)
	switch {
	case err != nil:
		write(w, http.StatusBadRequest, Problem{err.Error()})
	case paged:
		h.pageOfGroups(w, r, q)
	default:
		h.allGroups(w, r)
	}
}

func (h *handlers) allGroups(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	list := []GroupSummary{}
	if err := h.src.EachGroup(ctx, func(g GroupSummary) { list = append(list, g) }); err != nil {
		h.fail(w, r, err)
		return
	}
	slices.SortFunc(list, func(a, b GroupSummary) int { return strings.Compare(a.Group, b.Group) })
	write(w, http.StatusOK, Groups{Groups: list})
}

func (h *handlers) pageOfGroups(w http.ResponseWriter, r *http.Request, q groupsQuery) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	p := newPager(q)
	err := h.src.EachGroup(ctx, p.add)
	h.respond(w, r, p.page(), err)
}

// groupsQuery selects a page of groups.
type groupsQuery struct {
	limit     int
	from      sortKey  // of the page's first group, which need not exist
	contains  string   // in lower case
	states    []string // none: all
	emptyLast bool
}

// parseGroupsQuery returns paged false for a query without any known parameter, which released versions ignore. An empty value is the
// default.
func parseGroupsQuery(raw string) (q groupsQuery, paged bool, err error) {
	for pair := range strings.SplitSeq(raw, "&") {
		name, _, _ := strings.Cut(pair, "=")
		paged = paged || slices.Contains(groupsParameters, name)
	}
	if !paged {
		return q, false, nil
	}
	given, err := url.ParseQuery(raw)
	if err != nil {
		return q, true, fmt.Errorf("cannot parse the query: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(groupsParameters, name) {
			return q, true, fmt.Errorf("there is no parameter %s; there are %s", name, strings.Join(groupsParameters, ", "))
		}
		if len(given[name]) > 1 {
			return q, true, fmt.Errorf("%s is given twice", name)
		}
	}
	q, err = readGroupsQuery(given)
	return q, true, err
}

func readGroupsQuery(given url.Values) (q groupsQuery, err error) {
	q = groupsQuery{limit: defaultPageSize, contains: strings.ToLower(given.Get("contains"))}
	if text := given.Get("limit"); text != "" {
		q.limit, err = strconv.Atoi(text)
		if err != nil || q.limit < 1 || q.limit > maxPageSize {
			return q, fmt.Errorf("limit is a number from 1 to %d, not %q", maxPageSize, text)
		}
	}
	for state := range strings.FieldsFuncSeq(given.Get("state"), func(r rune) bool { return r == ',' }) {
		i := slices.IndexFunc(groupStates, func(s string) bool { return strings.EqualFold(s, state) })
		if i < 0 {
			return q, fmt.Errorf("there is no state %q; there are %s", state, strings.Join(groupStates, ", "))
		}
		if !slices.Contains(q.states, groupStates[i]) {
			q.states = append(q.states, groupStates[i])
		}
	}
	switch order := given.Get("order"); order {
	case "", "name":
	case "active":
		q.emptyLast = true
	default:
		return q, fmt.Errorf("order is name or active, not %q", order)
	}
	if text := given.Get("cursor"); text != "" {
		q.from, err = parseCursor(text, q.emptyLast)
	}
	return q, err
}

// Ranks of a sortKey. Each order has its own, so that a cursor of the other order is refused.
const (
	rankByName byte = iota
	rankActive
	rankEmpty
)

// sortKey is the place of a group in the list.
type sortKey struct {
	rank byte
	name string
}

// cursor encodes the key. A group's name may have any bytes, which JSON would not preserve.
func (k sortKey) cursor() string {
	return base64.RawURLEncoding.EncodeToString(append([]byte{k.rank}, k.name...))
}

func parseCursor(text string, emptyLast bool) (sortKey, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) == 0 || b[0] > rankEmpty {
		return sortKey{}, errors.New("cursor is not one that a response had as next or previous")
	}
	if (b[0] != rankByName) != emptyLast {
		return sortKey{}, errors.New("cursor is from a response with another order")
	}
	return sortKey{rank: b[0], name: string(b[1:])}, nil
}
