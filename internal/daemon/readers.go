package daemon

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

// readersTimeout is how long a frozen daemon holds up a poll of readers.
const readersTimeout = time.Second

func (p *process) openReaders() {
	p.fetches.CoverFrom(time.Now())
	p.readers = readers.NewTracker(readers.Config{
		Ask: p.askReaders, Now: time.Now,
		TopicID: func(topic string) ([16]byte, bool) {
			id, _, ok := p.directory.LookupName(topic)
			return id, ok
		},
	})
}

// readsCommitted reports whether all members of a group are known to fetch a topic or view read_committed. It waits for no peer, but
// for a turn of the loop, which must therefore not call it.
func (p *process) readsCommitted(group, topic string) bool {
	if !p.readers.ReadsCommitted(group, topic) {
		return false
	}
	// A member may have joined since the last poll.
	return p.readGroups(p.ctx, nil, group) == nil && p.readers.ReadsCommitted(group, topic)
}

// followReaders polls the topics that readsCommitted is asked for, until the daemon stops.
func (p *process) followReaders() {
	for await.Sleep(p.ctx, readers.Interval) {
		if questions := p.readers.Wanted(); len(questions) > 0 && p.readGroups(p.ctx, nil) == nil {
			p.readers.Poll(p.ctx, questions)
		}
	}
}

// tickReaders lets a registry notice that the daemon was frozen, until ctx ends.
func tickReaders(ctx context.Context, r *readers.Registry) {
	for await.Sleep(ctx, readers.Interval) {
		r.Tick(time.Now())
	}
}

// readGroups is the loop's ReadGroups, and shows the groups to the tracker of readers too. read may be nil.
func (p *process) readGroups(ctx context.Context, read func(*image.State, *image.Group), names ...string) error {
	loop, began := p.loop.Load(), time.Now()
	err := loop.ReadGroups(ctx, func(st *image.State, im *image.Group) {
		p.readers.Update(im.Name, readers.Version{Sequence: im.Sequence, Time: im.StateTime}, func() []readers.Member {
			return membersOf(st, im, p.cfg.Group.ReadCommitted)
		})
		if read != nil {
			read(st, im)
		}
	}, names...)
	if err == nil && len(names) == 0 {
		p.readers.Sweep(began)
	}
	return err
}

// askReaders is the Ask of a [readers.Config].
func (p *process) askReaders(ctx context.Context, queries []readers.Query) [][]readers.Report {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()
	responses := queryPeers(p, func(id uint64) []readers.Report { return p.clientOf(id).Readers(ctx, queries) })
	own := readers.InBatches(queries, p.ownReaders)
	return append([][]readers.Report{own}, responses()...)
}

func (p *process) ownReaders(queries []readers.Query) []readers.Report {
	return p.fetches.Report(queries, time.Now())
}

// membersOf returns the members of a group of any kind, with the numbers that they fetch.
func membersOf(st *image.State, im *image.Group, workersCommitted bool) []readers.Member {
	members := make([]readers.Member, len(im.Members))
	for i := range im.Members {
		m := &im.Members[i]
		members[i] = readers.Member{
			ID: m.MemberID, Client: readers.ClientOf(m.Client.ID, m.Client.Host), Assigned: make(map[string][]readers.Assigned),
			Committed: workersCommitted && im.IsWorker(i),
		}
	}
	st.EachHeld(im, func(member int, topic string, partition, number int32) {
		assigned := members[member].Assigned
		assigned[topic] = append(assigned[topic], readers.Assigned{Partition: partition, Number: number})
	})
	return members
}
