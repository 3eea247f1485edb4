package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
)

// daemon has the methods of [scaleclient.Client], and describes the group.
type daemon interface {
	Status(ctx context.Context, app string) (scale.Status, error)
	Offsets(ctx context.Context, app, input string) ([]scale.Offset, error)
	Versions(ctx context.Context, app string) ([]scale.Sighting, error)
	Change(ctx context.Context, change *scale.Change) error
	Describe(ctx context.Context, app string) (groupinfo.Group, error)
}

type daemonClient struct {
	scaleclient.Client
	client *kgo.Client
}

func (d daemonClient) Describe(ctx context.Context, app string) (groupinfo.Group, error) {
	g, err := groupinfo.Describe(ctx, d.client, app)
	return g, unwrapShards(err)
}

// Application is a Kafka Streams application on the daemons.
type Application struct {
	name      string
	client    *kgo.Client
	admin     *kadm.Client
	daemon    daemon
	reconnect func(context.Context) (Application, scale.Status, error)
	stepBytes int64
}

// FreshMetadata is an option that the client of an [Application] needs, since topics grow under it.
func FreshMetadata() kgo.Opt { return kgo.MetadataMinAge(10 * time.Millisecond) }

// NewApplication returns the application with this id. client is connected to the daemons.
func NewApplication(client *kgo.Client, id string) Application {
	reconnect := func(ctx context.Context) (Application, scale.Status, error) { return fastestDaemon(ctx, client, id) }
	return Application{id, client, kadm.NewClient(client), daemonClient{scaleclient.Client{Daemon: client}, client}, reconnect, logwrite.StepBytes}
}

// retry repeats a request across elections and restarts.
func retry(ctx context.Context, request func() error) error {
	return scan.Retry(ctx, func() error {
		err := unwrapShards(request())
		if errors.Is(err, scale.ErrRefused) || errors.Is(err, scale.ErrStale) || errors.Is(err, scale.ErrWaiting) {
			return scan.Final(err)
		}
		return err
	})
}

func (a Application) status(ctx context.Context) (status scale.Status, err error) {
	err = retry(ctx, func() error {
		status, err = a.daemon.Status(ctx, a.name)
		return err
	})
	return status, err
}

// Record returns the application's record; nil if it has none, or the daemon does not tell this user.
func (a Application) Record(ctx context.Context) (*scale.App, error) {
	status, err := a.status(ctx)
	if errors.Is(err, scale.ErrRefused) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		return nil, nil
	}
	return status.App, err
}

// TaskOffsets returns the committed offsets of all tasks. record may be nil.
func (a Application) TaskOffsets(ctx context.Context, record *scale.App) (committed kadm.OffsetResponses, err error) {
	err = retry(ctx, func() error {
		committed, err = a.admin.FetchOffsets(ctx, a.name)
		if err = errors.Join(err, committed.Error()); err != nil || !record.Scaled() {
			return err
		}
		for _, in := range record.Inputs {
			if record.Divided(in.Topic) == nil {
				continue
			}
			delete(committed, in.Topic) // those of real partitions
			offsets, err := a.daemon.Offsets(ctx, a.name, in.Topic)
			if err != nil {
				return err
			}
			for _, o := range offsets {
				committed.Add(kadm.OffsetResponse{Topic: in.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("cannot read its offsets: %w", err)
	}
	return committed, nil
}

// A snapshot is the knowledge of the daemons and of Kafka about an application.
type snapshot struct {
	scale.Status
	details kadm.TopicDetails // of all topics, with the user's rights
	journal *journal.Journal  // may be nil
}

func (a Application) listTopics(ctx context.Context) (details kadm.TopicDetails, err error) {
	err = retry(ctx, func() error {
		details, err = a.admin.ListTopics(kadm.WithAuthorizedOps(ctx))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the topics: %w", err)
	}
	return details, nil
}

// look fails if the daemons and Kafka disagree, and during an undo. The snapshot is complete after errRestored and errUndoing.
func (a Application) look(ctx context.Context) (s snapshot, err error) {
	s.Status, err = a.status(ctx)
	if err != nil {
		return s, err
	}
	s.details, err = a.listTopics(ctx)
	if err != nil {
		return s, err
	}
	if s.App != nil && s.App.Phase == scale.Undoing {
		return s, errUndoing
	}
	s.journal, err = journal.Read(ctx, a.client, a.name, s.details)
	if err != nil {
		return s, err
	}
	disagreement := refuseRestored(a.name, s.App, s.journal, s.details)
	if disagreement != nil {
		if now, err := a.status(ctx); err == nil && sequenceOf(now.App) != sequenceOf(s.App) {
			return s, scale.ErrStale // another command was at work between the reads
		}
	}
	return s, disagreement
}

func refuseRestored(app string, record *scale.App, j *journal.Journal, details kadm.TopicDetails) error {
	witness := fence.Witnessed(details.Names()).Named(app)
	if witness != nil && fence.Lost(record, witness.Factor) || !j.Agrees(record, details) {
		return errRestored
	}
	return nil
}

func errUnfinished(record *scale.App) error {
	if record.Phase == scale.Undoing {
		return errUndoing
	}
	return fmt.Errorf("its scaling is not finished: run streams scale with --factor %d first", record.Target)
}

func sequenceOf(record *scale.App) uint64 {
	if record == nil {
		return 0
	}
	return record.Sequence
}

func (s *Scaling) change(phase scale.Phase) *scale.Change {
	c := &scale.Change{App: *s.wanted.Clone()}
	c.Phase, c.Sequence = phase, sequenceOf(s.App)
	c.Inputs = append(c.Inputs, s.unread...)
	c.Note = s.token
	c.AcceptsLate = c.AcceptsLate || s.request.AcceptLate
	return c
}

// enter stores a phase. When a response is lost, the token in the record tells whether the change was this run's.
func (s *Scaling) enter(ctx context.Context, phase scale.Phase) error {
	return retry(ctx, func() error {
		failure := s.daemon.Change(ctx, s.change(phase))
		now, err := s.daemon.Status(ctx, s.name)
		switch {
		case err != nil:
			return err
		case sequenceOf(now.App) == sequenceOf(s.App):
			return cmp.Or(failure, scale.ErrStale)
		case now.App == nil || now.App.Phase != phase || now.App.Note != s.token && phase != scale.Open:
			return scale.ErrStale
		}
		s.Status = now
		if failure != nil && phase == scale.Copying { // only success says that all daemons hide the new partitions
			return errors.New(failure.Error())
		}
		return nil
	})
}

// poll updates the status. It fails if the record is no longer the one that this run has stored.
func (s *Scaling) poll(ctx context.Context) error {
	now, err := s.status(ctx)
	if err != nil {
		return err
	}
	if sequenceOf(now.App) != sequenceOf(s.App) {
		return scale.ErrStale
	}
	s.Status = now
	return nil
}

const renewInterval = scale.Lease / 5

// renew keeps the lease until ctx ends.
func (a Application) renew(ctx context.Context) {
	for await.Sleep(ctx, renewInterval) {
		a.renewOnce(ctx)
	}
}

// renewOnce reports no error: a lease that is lost shows at the next change.
func (a Application) renewOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, renewInterval)
	defer cancel()
	_ = a.daemon.Change(ctx, &scale.Change{Name: a.name, Renew: true})
}
