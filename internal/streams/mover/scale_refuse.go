package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/internal/view"
)

func (s *Scaling) refuseFactor() error {
	switch factor, record := s.request.Factor, s.App; {
	case record == nil:
	case s.pastCutover() && factor != record.Target:
		return errUnfinished(record)
	case factor%record.Factor != 0:
		return fmt.Errorf("the factor %d is no multiple of the present one, %d", factor, record.Factor)
	case factor != record.Factor && factor%record.Target != 0:
		return fmt.Errorf("the factor %d is no multiple of %d, to which an earlier attempt has grown the changelogs", factor, record.Target)
	}
	return nil
}

// refuseInputs demands real topics, with the partitions that they had at the last scaling.
func (s *Scaling) refuseInputs(ctx context.Context, names []string) error {
	var configs kadm.ResourceConfigs
	err := retry(ctx, func() (err error) {
		configs, err = s.admin.DescribeTopicConfigs(ctx, names...)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot describe its inputs, which needs DESCRIBE_CONFIGS on them: %w", err)
	}
	for _, c := range configs {
		if slices.ContainsFunc(c.Configs, func(c kadm.Config) bool { return c.Key == view.ConfigOf }) {
			return fmt.Errorf("it reads the view %s, which cannot be divided again: use views move --streams", c.Name)
		}
	}
	for _, name := range names {
		switch d, in := s.details[name], s.App.Divided(name); {
		case len(d.Partitions) == 0:
			return fmt.Errorf("its input %s does not exist, or this user is not authorized to describe it", name)
		case in != nil && (in.ID != d.ID || int(in.Partitions) != len(d.Partitions)):
			return fmt.Errorf("its input %s has grown or was recreated since the last scaling. %s", name, wayOut(s.App))
		}
	}
	return nil
}

// wayOut names the command that keeps the state of an application whose input has grown.
func wayOut(record *scale.App) string {
	return "To keep its state after a growth, stop it, and run: " + record.UndoCommand()
}

func sourcesOf(record *scale.App) (sources []string) {
	for _, in := range record.Inputs {
		if !in.Repartition && !in.Retired {
			sources = append(sources, in.Topic)
		}
	}
	return sources
}

func (s *Scaling) refuseTopology() error {
	stored := s.move.topology
	if stored == nil {
		return nil
	}
	var refusals []error
	for _, sub := range stored.Subtopologies {
		for _, t := range sub.Changelogs {
			switch {
			case slices.Contains(stored.Inputs(), t.Name) && !s.layout.Keeps(t.Name):
				refusal := fmt.Errorf("its input %s serves as a changelog (topology.optimization), and cannot get tombstones for the entries that move", t.Name)
				refusals = append(refusals, unlessKept(refusal, t.Name))
			case !s.details.Has(t.Name):
				refusals = append(refusals, fmt.Errorf("its changelog %s does not exist, or this user is not authorized to describe it", t.Name))
			}
		}
	}
	return errors.Join(refusals...)
}

func errFixedSize(topic string) error {
	return fmt.Errorf("the repartition topic %s has a fixed size (withNumberOfPartitions), so the application would not start again", topic)
}

// refuseSize demands that each task of a store has one partition of each of its inputs, and that the changelog can grow to its size.
func (s *Scaling) refuseSize(t *Topic) error {
	factor := s.move.factor()
	follows := slices.ContainsFunc(s.move.Inputs, func(in Input) bool {
		stayedBehind := s.App.Keeps(t.Name) && !s.App.Keeps(in.From.Name)
		return in.From.Size() == t.tasks() && !stayedBehind
	})
	behindFixed := slices.ContainsFunc(s.topics, func(other Topic) bool { return other.repartition && other.tasks() == t.tasks() })
	switch known := s.wanted.Changelog(t.Name); {
	case t.repartition && (t.subtopology == nil && !follows || t.subtopology != nil && s.move.topology.StatesSize(t.Name)):
		return unlessKept(errFixedSize(t.Name), t.Name)
	case t.repartition:
		return nil
	case known.Tasks(factor) != t.before():
		return fmt.Errorf("the changelog %s has %d partitions for %d tasks, and %s does not account for that", t.Name, t.before(), known.Tasks(factor), journal.Topic(s.name))
	case t.subtopology == nil && !follows && !behindFixed:
		return fmt.Errorf("the changelog %s has %d partitions, unlike any input with offsets or members. If the application no longer has that store, add --store %s=keep", t.Name, t.before(), t.stem)
	case len(s.details[t.Name].Partitions) > int(t.size):
		return fmt.Errorf("the changelog %s has %d partitions already, and cannot shrink to %d", t.Name, len(s.details[t.Name].Partitions), t.size)
	case t.subtopology == nil:
		return nil
	}
	for _, name := range t.subtopology.Inputs() {
		if tasks := s.wanted.Input(name).Tasks(factor); tasks != t.before() {
			return unlessKept(fmt.Errorf("the store %s has %d tasks, but its input %s has %d partitions", t.stem, t.before(), name, tasks), t.Name)
		}
	}
	return nil
}

const hiddenSize = "the classic protocol does not show whether its size is fixed"

// refuseInPlace has the refusals that a copy to a new id lacks.
func (m *Move) refuseInPlace(t *Topic) error {
	declared, lag := m.declared(t), t.compactionLag()
	switch {
	case !t.inPlace(), t.repartition:
		return nil
	case declared == Keep:
		return fmt.Errorf("the store %s cannot keep its tasks: no input that can be kept has as many", t.stem)
	case t.scaledAs != "" && declared != t.scaledAs:
		return fmt.Errorf("the store %s was divided as a %s store before", t.stem, t.scaledAs)
	case lag >= additionalRetention: // Kafka Streams adds a day to the store's history
		return fmt.Errorf("the store %s is versioned, by its %s: a tombstone would be a version of its entry", t.stem, compactionLagConfig)
	case lag > 0 && !slices.Contains(m.Unversioned, t.stem):
		return missingWord("--assume-unversioned="+t.stem, "the store %s may be versioned, by its %s. Add --assume-unversioned %[1]s if it is not", t.stem, compactionLagConfig)
	case t.settings.appendTime || t.settings.maxAge < time.Now().UnixMilli():
		return fmt.Errorf("the entries of %s could not keep their timestamps: set message.timestamp.type=CreateTime on it, and no limit on their age "+
			"(message.timestamp.before.max.ms)", t.Name)
	case t.settings.deleted && t.settings.limited:
		return fmt.Errorf("%s has retention.bytes, so tombstones could displace its entries: set it to -1", t.Name)
	}
	return nil
}

// compactionLag returns the milliseconds that the topic itself or the topology sets.
func (t *Topic) compactionLag() (lag int64) {
	if t.settings.own[compactionLagConfig] != nil {
		lag = t.settings.compactionLag
	}
	if t.subtopology == nil {
		return lag
	}
	for _, log := range t.subtopology.Changelogs {
		if i := slices.IndexFunc(log.Configs, func(c topology.Config) bool { return c.Key == compactionLagConfig }); i >= 0 && log.Name == t.Name {
			stated, _ := strconv.ParseInt(log.Configs[i].Value, 10, 64)
			lag = max(lag, stated)
		}
	}
	return lag
}

// refuseHidden makes sure that the list of topics lacks no changelog, journal or witness. Kafka omits those that a user may not describe.
func (a Application) refuseHidden(ctx context.Context) error {
	err := retry(ctx, func() error {
		_, err := a.admin.ListTopics(ctx, a.name+"-any"+changelog)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot describe all topics with the prefix %s-: %w", a.name, err)
	}
	return nil
}

func (s *Scaling) refuseRights() error {
	refusals := []error{needs(s.details[journal.Topic(s.name)], kadm.OpRead, kadm.OpWrite)}
	for _, t := range s.stores() {
		refusals = append(refusals, needs(s.details[t.Name], kadm.OpRead, kadm.OpWrite, kadm.OpAlter, kadm.OpAlterConfigs))
	}
	return errors.Join(refusals...)
}

// needs fails if Kafka has listed the user's rights on a topic, and one of these is not among them.
func needs(d kadm.TopicDetail, rights ...kadm.ACLOperation) error {
	for _, right := range rights {
		if len(d.AuthorizedOperations) > 0 && !slices.Contains(d.AuthorizedOperations, right) {
			return fmt.Errorf("this user is not authorized: it needs %s on the topic %s", right, d.Topic)
		}
	}
	return nil
}

// validate has Kafka check each change that the scaling will make.
func (s *Scaling) validate(ctx context.Context) error {
	if err := s.create(ctx, fence.Witness(s.name, s.request.Factor), onlyValidate); err != nil || len(s.stores()) == 0 {
		return err
	}
	partitions := 0
	for _, t := range s.stores() {
		partitions += int(t.size)
		if err := errors.Join(s.hold(ctx, t, onlyValidate), s.grow(ctx, s.details[t.Name], t.size, onlyValidate)); err != nil {
			return err
		}
	}
	if partitions > journal.MaxPartitions {
		return fmt.Errorf("its changelogs would have %d partitions, and can have %d", partitions, journal.MaxPartitions)
	}
	return errors.Join(s.create(ctx, journal.Topic(s.name), onlyValidate), s.validateTransactions(ctx))
}

// validateTransactions fences nobody: Kafka checks the right first, and then refuses the timeout.
func (a Application) validateTransactions(ctx context.Context) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = new(transactionalID(a.name)), -1
	err := retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, a.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil && !errors.Is(err, kerr.InvalidTransactionTimeout) {
		return fmt.Errorf("cannot use the transactional id %s, which needs WRITE on it: %w", *req.TransactionalID, err)
	}
	return nil
}
