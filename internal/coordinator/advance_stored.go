package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/fetch/starts"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The stored starts of a group are a copy of those that the leader is certain of. They outlast an election and a growth, which its
// evidence does not.

// resumeStarts gives the book the stored starts, and returns them by group.
func (a *Advancer) resumeStarts(st *image.State, views groupViews) map[string][]image.ViewStart {
	if a.Starts == nil {
		return nil
	}
	stored := make(map[string][]image.ViewStart)
	for _, im := range st.Groups() {
		if im.ViewStarts != nil {
			stored[im.Name] = im.ViewStarts
			a.resumeStartsOf(im, views)
		}
	}
	return stored
}

func (a *Advancer) resumeStartsOf(im *image.Group, views groupViews) {
	for _, s := range im.ViewStarts {
		if v := views.find(im.Name, s.View); v != nil && v.ID == s.ID {
			a.Starts.Resume(startKey(im.Name, v, s.Partition), starts.Start{Offset: s.Offset, Earliest: s.Earliest})
		}
	}
}

// storeStarts replaces the stored starts by those that a round has found.
func (a *Advancer) storeStarts(stored map[string][]image.ViewStart, found map[starts.Key]starts.Start) {
	byGroup := make(map[string][]image.ViewStart, len(stored))
	for group := range stored {
		byGroup[group] = nil
	}
	for k, s := range found {
		byGroup[k.Group] = append(byGroup[k.Group], image.ViewStart{View: k.View, ID: k.ID, Partition: k.Partition, Offset: s.Offset, Earliest: s.Earliest})
	}
	var records []*image.ViewStarts
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		list := byGroup[group]
		slices.SortFunc(list, func(a, b image.ViewStart) int {
			return cmp.Or(strings.Compare(a.View, b.View), cmp.Compare(a.Partition, b.Partition))
		})
		if !slices.Equal(list, stored[group]) {
			records = append(records, &image.ViewStarts{Group: group, Starts: list})
		}
	}
	if records != nil && a.Ready() {
		a.ProposeStarts(records)
	}
}

// resumeTasks gives each task of a scaled application that has no offset the stored start of its partition. The daemon pauses such an
// application for a release or a changed input, and with auto.offset.reset=latest the task would skip the records of the pause.
func (f *VerifiedOffsets) resumeTasks(st *image.State, result event.FetchResult, sender image.Client) {
	views := f.advancer.views()
	for _, g := range result.Groups {
		im, app := st.Group(g.Group), views.apps.Named(g.Group)
		if app == nil || im == nil || !im.MayHaveClient(sender.ID) {
			continue
		}
		for _, s := range im.ViewStarts {
			v := app.View(s.View)
			at := slices.IndexFunc(g.Topics, func(t event.FetchedTopic) bool { return t.Topic == s.View })
			if at < 0 || v == nil || v.ID != s.ID || s.Earliest || views.levelOf(g.Group, s.View, s.Partition) != nil {
				continue
			}
			for i := range g.Topics[at].Partitions {
				if p := &g.Topics[at].Partitions[i]; p.Offset < 0 && p.Code == image.None && v.Has(p.Partition) && v.Real(p.Partition) == s.Partition {
					p.Offset = s.Offset
				}
			}
		}
	}
}
