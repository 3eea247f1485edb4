package service

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/homes"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// A member may not have fetched a partition at all, as when it has paused it. The fetches under its client id are then those of a namesake,
// whose offset could skip a whole backlog.

const (
	// quietTime exceeds the usual pause between two fetches. Once the members have revoked, a reader that goes on is a namesake.
	quietTime = 750 * time.Millisecond
	// fetchWait exceeds the clients' usual wait for records, which is 5 s for franz-go.
	fetchWait = 10 * time.Second
)

// countNamesakes counts the members of the daemon's other groups that hold a partition under one of the client ids.
func countNamesakes(ctx context.Context, loop *coordinator.Loop, q homes.StartQuery) (map[migrate.Partition]int, error) {
	holders := make(map[migrate.Partition]int)
	err := loop.ReadGroups(ctx, func(st *image.State, im *image.Group) {
		st.EachHeld(im, func(member int, topic string, _, number int32) {
			if im.Name != q.Group && slices.Contains(q.Spec.ClientIDs, im.Members[member].Client.ID) {
				holders[migrate.Partition{Topic: topic, Number: number}]++
			}
		})
	})
	return holders, err
}

func goesOn(run readers.Run) bool { return !run.Closed && run.Last.Age < quietTime }

func (r logReads) anyGoesOn() bool { return slices.ContainsFunc(r.runs, goesOn) }

// withoutNamesakes removes the fetches that are those of known namesakes. foreign says that no fetch need be a member's.
func (r logReads) withoutNamesakes(namesakes int, revoking time.Duration) (own logReads, foreign bool) {
	var lasted, going int
	for _, run := range r.runs {
		if !run.Closed || run.Last.Age < revoking+fetchWait { // a client may close its connection to cancel a fetch
			lasted++
		}
		if revoking > 0 && goesOn(run) {
			going++
		}
	}
	foreign = len(r.runs) > 0 && lasted <= max(namesakes, going)
	if !foreign && going > 0 && going <= namesakes {
		r.runs = slices.DeleteFunc(slices.Clone(r.runs), goesOn)
	}
	return r, foreign
}
