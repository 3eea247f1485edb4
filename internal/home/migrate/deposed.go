package migrate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// A broker that has lost the controller goes on naming itself as the coordinator, and serves its last offsets. Beside a newer baseline
// they look like a client's reset or deletion. No response carries the coordinator's epoch, so the brokers vote.

// voteTimeout is how long silent brokers hold up a vote.
const voteTimeout = 500 * time.Millisecond

var errDeposed = errors.New("the brokers disagree about the group's coordinator, so its offsets may be stale")

// baselines are the links with which the caller of a read compares its result. The zero value has none.
type baselines struct {
	directory *kafka.Directory
	links     map[string]*image.Link // by group; each may be nil
}

func (b *Bridge) baselinesOf(groups []coordinator.Standing) baselines {
	links := make(map[string]*image.Link, len(groups))
	for _, g := range groups {
		links[g.Name] = g.Link
	}
	return baselines{b.cfg.Directory, links}
}

// rejectDeposed fails each empty group that differs from its baseline, unless most brokers that respond name its coordinator.
func (r reading) rejectDeposed(ctx context.Context, names []string, groups map[string]*Group) {
	changed := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		g, link := groups[name], r.baselines.links[name]
		return g.Err != nil || g.HasMembers || g.broker == noBroker || !hasBaseline(link) || upToDate(link, g.Offsets)
	})
	if len(changed) == 0 {
		return
	}
	for name, margin := range r.vote(ctx, changed, groups) {
		if margin <= 0 {
			groups[name] = unread()
			groups[name].Err = errDeposed
		}
	}
}

// ballot has the coordinators that one broker names.
type ballot struct {
	voter  int32
	groups map[string]*Group
}

// vote returns for each group the votes for the broker at which it was read, less those for others.
func (r reading) vote(ctx context.Context, names []string, groups map[string]*Group) map[string]int {
	margins := make(map[string]int, len(names))
	for _, name := range names {
		margins[name] = 1 // the broker's own
	}
	directory := r.baselines.directory
	voters := slices.DeleteFunc(directory.Table().AllIDs(), func(id int32) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return groups[name].broker != id })
	})
	ballots := make(chan ballot, len(voters))
	for _, id := range voters {
		go func() { ballots <- r.ballotOf(id, names) }()
	}
	ctx, cancel := context.WithTimeout(ctx, directory.Patience(voteTimeout))
	defer cancel()
	for left := len(voters); left > 0 && slices.ContainsFunc(names, func(name string) bool { return margins[name] <= left }); left-- {
		select {
		case b := <-ballots:
			b.addTo(margins, groups)
		case <-ctx.Done():
			return margins
		}
	}
	return margins
}

// ballotOf outlasts the vote: a cancelled request closes its connection.
func (r reading) ballotOf(voter int32, names []string) ballot {
	find := func(ctx context.Context, names []string, groups map[string]*Group) {
		r.findCoordinatorsAt(ctx, r.Broker(int(voter)), names, groups)
	}
	return ballot{voter, detached(r.baselines.directory, find, names)}
}

func (b ballot) addTo(margins map[string]int, read map[string]*Group) {
	for name, named := range b.groups {
		switch readAt := read[name].broker; {
		case b.voter == readAt, named.broker == noBroker:
		case named.broker == readAt:
			margins[name]++
		default:
			margins[name]--
		}
	}
}
