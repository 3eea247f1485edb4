package fetches

import (
	"context"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Timeout is how long a frozen daemon holds up a poll of readers.
const Timeout = time.Second

// Node is what the package needs of its daemon.
type Node interface {
	HasGateway() bool
	Context() context.Context
	Loop() *coordinator.Loop // nil early in the start
	Peers() []*admin.Client  // the other daemons, except those known to be down
}

// Config configures a [Service].
type Config struct {
	Admin                *admin.Server
	Directory            *kafka.Directory
	Cursors              *cursor.Loop
	WorkersReadCommitted bool
}

// Service has this daemon's notes of fetches, and the leader's view of those of all daemons.
type Service struct {
	Notes   readers.Registry // written by this daemon's gateway
	Tracker *readers.Tracker

	node Node
	cfg  Config
}

// New registers the service's peer operations.
func New(node Node, cfg Config) *Service {
	svc := &Service{node: node, cfg: cfg}
	svc.Notes.CoverFrom(time.Now())
	svc.Tracker = readers.NewTracker(readers.Config{
		Ask: svc.askReaders, Now: time.Now,
		TopicID: func(topic string) ([16]byte, bool) {
			id, _, ok := svc.cfg.Directory.LookupName(topic)
			return id, ok
		},
	})
	opReaders.Handle(cfg.Admin, svc.serveReaders)
	opInquiry.Handle(cfg.Admin, svc.serveInquiry)
	opSearch.Handle(cfg.Admin, svc.serveSearch)
	return svc
}

// ReadsCommitted reports whether all members of a group are known to fetch a topic or view read_committed. It waits for no peer, but
// for a turn of the loop, which must therefore not call it.
func (svc *Service) ReadsCommitted(group, topic string) bool {
	if !svc.Tracker.ReadsCommitted(group, topic) {
		return false
	}
	// A member may have joined since the last poll.
	return svc.ReadGroups(svc.node.Context(), nil, group) == nil && svc.Tracker.ReadsCommitted(group, topic)
}

// Run polls the topics that ReadsCommitted is asked for, until ctx ends.
func (svc *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { tickReaders(ctx, &svc.Notes) })
	for await.Sleep(ctx, readers.Interval) {
		if questions := svc.Tracker.Wanted(); len(questions) > 0 && svc.ReadGroups(ctx, nil) == nil {
			svc.Tracker.Poll(ctx, questions)
		}
	}
}

// tickReaders lets a registry notice that the daemon was frozen, until ctx ends.
func tickReaders(ctx context.Context, r *readers.Registry) {
	for await.Sleep(ctx, readers.Interval) {
		r.Tick(time.Now())
	}
}

// ReadGroups is the loop's ReadGroups, and shows the groups to the tracker of readers too. read may be nil.
func (svc *Service) ReadGroups(ctx context.Context, read func(*image.State, *image.Group), names ...string) error {
	loop, began := svc.node.Loop(), time.Now()
	err := loop.ReadGroups(ctx, func(st *image.State, im *image.Group) {
		svc.Tracker.Update(im.Name, readers.Version{Sequence: im.Sequence, Time: im.StateTime}, func() []readers.Member {
			return membersOf(st, im, svc.cfg.WorkersReadCommitted)
		})
		if read != nil {
			read(st, im)
		}
	}, names...)
	if err == nil && len(names) == 0 {
		svc.Tracker.Sweep(began)
	}
	return err
}

// askReaders is the Ask of a [readers.Config].
func (svc *Service) askReaders(ctx context.Context, queries []readers.Query) [][]readers.Report {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	responses := admin.AtAll(svc.node.Peers(), func(c *admin.Client) []readers.Report { return readersAt(ctx, c, queries) })
	own := readers.InBatches(queries, svc.ownReaders)
	return append([][]readers.Report{own}, responses()...)
}

func (svc *Service) ownReaders(queries []readers.Query) []readers.Report {
	return svc.Notes.Report(queries, time.Now())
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

// Inquire returns the reply of each daemon that is not known to be down; nil for one that does not respond or know the request.
func (svc *Service) Inquire(ctx context.Context, q *readers.Inquiry) []*readers.Reply {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	responses := admin.AtAll(svc.node.Peers(), func(c *admin.Client) *readers.Reply { return inquireAt(ctx, c, q) })
	own := svc.ownReply(q)
	return append(responses(), own)
}

func (svc *Service) ownReply(q *readers.Inquiry) *readers.Reply {
	if !svc.node.HasGateway() {
		svc.Notes.CoverFrom(time.Now()) // the peer port opens first
	}
	svc.Notes.Tick(time.Now())
	return svc.Notes.Reply(q, time.Now())
}
