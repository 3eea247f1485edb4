package mover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/parts"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Request asks for a scaling in place.
type Request struct {
	Factor int32 // tasks for each real partition
	// Declared has the operator's declarations: Stores, StoreKeys, Repartitions, Unversioned, AcceptExpired, and those that begin with Assume.
	Declared         Move
	ClientIDs        []string      // prefixes, besides those of the record
	RemovedClientIDs []string      // prefixes that the record is to lose
	WarmUpTimeout    time.Duration // 0: no warm-ups
	Observer         Observer
	// Description is that of the operator's file; may be nil.
	Description *description.Description
	// AcceptOld goes on with a Kafka Streams below [scale.OldestVersion].
	AcceptOld bool
	Vouched   Vouched
	// Inputs has [Keep] for the source topics whose sub-topologies keep their tasks, and [KeyValue] for those that no longer do.
	Inputs map[string]Kind
	// TombstoneRetention is the least delete.retention.ms of the changelogs; 0: that of the last run, or else
	// [DefaultTombstoneRetention].
	TombstoneRetention time.Duration
	// NoBackup leaves out the backup that a rewind needs.
	NoBackup bool
	// AcceptLate goes on with windows behind a repartition topic, and AcceptUnordered spreads the records without a key.
	AcceptLate, AcceptUnordered bool
}

// Observer follows a scaling, on the caller's goroutine.
type Observer interface {
	// Phase reports a phase that was stored, or is resumed.
	Phase(scale.Phase)
	// Progress reports how many of the offsets of an activity are done. With a total of 0 the activity is a wait.
	Progress(activity string, done, total int64)
}

// Scaling is a scaling in place.
type Scaling struct {
	Application
	snapshot
	request Request
	token   string // marks the records of this run

	move        Move
	topics      []Topic    // the changelogs, and before the cutover the repartition topics
	wanted      *scale.App // the record, but for phase and sequence
	classifier  *classifier
	refusals    refusals                 // of the plan
	instances   int                      // that ran at that time
	unversioned bool                     // no daemon has seen which Kafka Streams a classic application has
	checked     bool                     // the plan has compared the description with the group, whose members may since have stopped, or be about to join again
	members     []string                 // their client ids
	sent        *description.Description // the last that the daemon had; may be nil

	additions scale.Traits // of the release that a command with the present factor has checked

	layout      parts.Layout // nil from the cutover on
	classic     parts.Classic
	kept, unfit []Topic       // the internal topics of kept parts, and the changelogs of a refused size; neither are in topics
	unread      []scale.Input // the kept sources that the record has besides those of wanted

	backup    *backup // nil unless this attempt makes one
	keptBytes int64   // of the kept changelogs, if there is to be a backup

	writer        *logwrite.Writer
	inTransaction bool
	progressed    func()    // keeps the attempt alive
	pausedAt      time.Time // zero unless this run has drained the application
	pause         time.Duration
}

// Plan checks a scaling, or finds where an earlier command has left it, and changes nothing. The error has all refusals. With them it also
// returns a Scaling, of which only [Scaling.Report] may be used. ctx must outlast the Scaling, and its end closes connections.
func (a Application) Plan(ctx context.Context, q Request) (*Scaling, error) {
	if _, err := a.failOver(ctx); err != nil {
		return nil, err
	}
	found, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	s := &Scaling{Application: a, snapshot: found, request: q, token: rand.Text()}
	err = s.plan(ctx)
	if err != nil && len(s.refusals) == 0 {
		return nil, err
	}
	return s, err
}

// Begins reports whether [Scaling.Run] will pause the application. Otherwise it finishes an earlier scaling, or has none to do.
func (s *Scaling) Begins() bool { return !s.pastCutover() && s.request.Factor != s.move.factor() }

func (s *snapshot) pastCutover() bool { return s.App != nil && s.App.Phase >= scale.Cut }

func (s *Scaling) plan(ctx context.Context) error {
	if !s.KnowsParts {
		return errors.New("not every daemon is known to run v0.5.0 or later: upgrade all of them first")
	}
	s.move, s.topics = s.request.Declared, nil
	s.move.From, s.move.Record = s.name, s.App
	s.unread, s.refusals = nil, nil
	if err := s.readTopology(ctx); err != nil {
		return err
	}
	if err := s.refuseFactor(); err != nil {
		return err
	}
	if !s.Begins() {
		return s.resume(ctx)
	}
	if err := inOrder(ctx, s.awaitDescription, s.discover); err != nil {
		return err
	}
	s.checked = true
	s.unread = s.keptBesides(s.wanted)
	check := s.change(scale.Copying)
	check.App = *check.Keeping(s.staysAnyway) // the daemons would only repeat those refusals
	check.Check = true
	s.refusals.add(s.refuseClientIDs(&check.App))
	err := s.checkChange(ctx, check)
	if err != nil && !errors.Is(err, scale.ErrRefused) {
		return err
	}
	denied := errors.Join(s.refuseHidden(ctx), s.refuseRights(), s.configure(ctx))
	s.refusals.add(err, denied, s.refuseOldVersion(ctx))
	if denied == nil {
		s.classifier = s.move.classifier(s.client, s.topics)
		s.refusals.add(s.examine(ctx), s.validate(ctx), s.checkStarts(ctx), s.planBackup(ctx), s.refuseOldDisks(ctx))
		s.wanted.Releases = s.scaledReleases()
	}
	return errors.Join(s.refusals...)
}

// checkChange has the daemons check a change. The lease of a dead command may end meanwhile.
func (s *Scaling) checkChange(ctx context.Context, check *scale.Change) error {
	return retry(ctx, func() error {
		now, err := s.daemon.Status(ctx, s.name)
		if err != nil {
			return err
		}
		check.Sequence = sequenceOf(now.App)
		return s.daemon.Change(ctx, check)
	})
}

func (s *Scaling) readTopology(ctx context.Context) error {
	err := retry(ctx, func() error {
		g, err := s.daemon.Describe(ctx, s.name)
		s.move.topology, s.members = g.Topology, g.ClientIDs
		s.instances = max(g.Instances, min(g.Members, 1)) // a classic group shows no subscriptions during a rebalance
		s.sent = cmp.Or(g.Description, s.sent)            // the daemon lacks it for a moment after a join or an election
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot describe its group, which needs DESCRIBE on all its topics: %w", err)
	}
	return nil
}

// refuseClientIDs proposes a prefix for each member outside the scope, and adds it to the record that the daemons are to check.
func (s *Scaling) refuseClientIDs(check *scale.App) error {
	var all []error
	for _, id := range slices.Sorted(slices.Values(s.members)) {
		if prefix := prefixOf(id); prefix != "" && !check.InScope(id) {
			check.ClientIDs = slices.Sorted(slices.Values(append(check.ClientIDs, prefix)))
			all = append(all, missingFlag("--client-id="+prefix, "the client id %q is outside the scope of the application. "+
				"Add --client-id %s, or a shorter prefix that covers the client.id of later instances too", id, prefix))
		}
	}
	return errors.Join(all...)
}

var finalUUID = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// prefixOf returns the longest prefix that covers a client, also after its restart; "" if there is none.
func prefixOf(clientID string) string {
	_, base := scale.RoleOf(clientID)
	return finalUUID.ReplaceAllString(base, "")
}

func (s *Scaling) clientIDs() []string {
	ids := slices.Clone(s.request.ClientIDs)
	if s.App != nil {
		ids = append(ids, s.App.ClientIDs...)
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return slices.Contains(s.request.RemovedClientIDs, id) })
}

// resume takes the topics from the record and the journal: from the cutover on, nothing is decided again.
func (s *Scaling) resume(ctx context.Context) error {
	s.wanted = s.App.Clone()
	if !s.pastCutover() {
		inputs, err := s.announcedInputs()
		if err != nil {
			return err
		}
		return s.checkRelease(ctx, inputs)
	}
	for _, c := range s.App.Changelogs {
		if c.Kept > 0 || !s.App.Phase.AwaitsCommand() {
			continue
		}
		p := s.journal.Store(c.Topic)
		if p == nil || s.details[c.Topic].ID != c.ID || int(p.Before) != len(c.Ends) {
			return fmt.Errorf("its changelog %s was deleted during the scaling: reset the application, and run streams forget", c.Topic)
		}
		t := Topic{Name: c.Topic, Copy: c.Topic, Kind: p.Kind, Partitions: p.After, size: p.After, pinning: p.Pinning, factor: 1, extents: make([]logread.Extent, p.Before)}
		t.stem = strings.TrimSuffix(strings.TrimPrefix(t.Name, s.name+"-"), changelog)
		t.applyJournal(s.journal)
		s.topics = append(s.topics, t)
	}
	return s.configure(ctx)
}

// discover finds the inputs and internal topics, and sets the wanted record. It begins the refusals with those that allow further checks.
func (s *Scaling) discover(ctx context.Context) (err error) {
	m := &s.move
	m.Inputs, s.refusals = nil, nil
	s.unfit = nil
	if len(s.Inputs) == 0 && m.topology == nil {
		return errors.New("the daemon knows no Kafka Streams application with this id, or it runs on Kafka: " +
			"stop all instances, wait until groups list shows it as Empty, and start them with the daemon in bootstrap.servers")
	}
	m.Committed, err = s.TaskOffsets(ctx, m.Record)
	if err != nil {
		return err
	}
	if err := s.useDescription(); err != nil {
		return err
	}
	err = retry(ctx, func() error {
		s.topics, _, err = m.own(ctx, s.admin, s.details)
		return err
	})
	if err != nil {
		return err
	}
	names := s.inputNames()
	if err := s.refuseOtherInputs(names); err != nil {
		return err
	}
	if err := s.refuseInputs(ctx, names); err != nil {
		return err
	}
	s.wanted = &scale.App{Name: s.name, Factor: m.factor(), Target: s.request.Factor, ClientIDs: s.clientIDs()}
	for _, name := range names {
		d, t := s.details[name], find(s.topics, name)
		in := scale.Input{Topic: name, ID: d.ID, Partitions: int32(len(d.Partitions)), Repartition: t != nil && t.repartition}
		if in.Repartition || m.topology == nil || s.App.Input(name) != nil {
			in.Base = s.App.BaseOf(name, d.ID)
		}
		in.Ordered = s.App.Orders(name, d.ID, !s.request.AcceptUnordered)
		s.wanted.Inputs = append(s.wanted.Inputs, in)
		if !in.Repartition {
			m.Inputs = append(m.Inputs, Input{From: &view.View{Name: name, Topic: name, Partitions: in.Partitions, Factor: in.Factor(m.factor()), KeylessFirst: in.Ordered}})
		}
	}
	stray := m.refuseStrayFlags(slices.Concat(s.topics, s.declaredUnlogged()))
	if err := s.chooseParts(); err != nil {
		return errors.Join(stray, err)
	}
	s.refusals.add(stray, s.refuseUndescribed(), s.offerKeeps(errors.Join(s.refuseTopology(), s.refuseUnknown())))
	s.sizeTopics()
	return nil
}

// inputNames returns the source and repartition topics, sorted. Of a classic group that has stopped, perhaps since the plan, the daemon
// names only those with offsets.
func (s *Scaling) inputNames() []string {
	if s.move.topology != nil {
		return s.move.topology.Inputs()
	}
	names := slices.DeleteFunc(slices.Clone(s.Inputs), func(name string) bool {
		in := s.App.Input(name)
		removed := in != nil && in.Retired || in == nil && !s.App.ReadsWhole(name) // its offsets outlast its entry
		return s.Members == 0 && s.App.Scaled() && removed
	})
	for i := range s.topics {
		if s.topics[i].repartition {
			names = append(names, s.topics[i].Name)
		}
	}
	for _, name := range s.move.described.Inputs() {
		if in := s.App.Input(name); s.Members == 0 && (!s.App.Scaled() || in != nil && !in.Retired) {
			names = append(names, name)
		}
	}
	if s.wanted != nil {
		for _, in := range s.wanted.Inputs {
			names = append(names, in.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// sizeTopics gives the topics their new number of tasks, and drops the changelogs whose size is refused.
func (s *Scaling) sizeTopics() {
	var used []Topic
	for _, t := range s.topics {
		t.size = t.tasks() * (s.request.Factor / s.move.factor())
		unfit := s.refuseSize(&t)
		s.refusals.add(s.offerKeeps(unfit))
		t.fixed = t.repartition && unfit != nil
		if unfit == nil || t.repartition {
			used = append(used, t)
		} else {
			s.unfit = append(s.unfit, t)
		}
	}
	s.topics = used
}

func (s *Scaling) stores() (stores []*Topic) {
	for i := range s.topics {
		if !s.topics[i].repartition {
			stores = append(stores, &s.topics[i])
		}
	}
	return stores
}

// configure reads the settings of the topics. A retention that an earlier attempt has raised says nothing about the store.
func (s *Scaling) configure(ctx context.Context) error {
	for _, topics := range [][]Topic{s.topics, s.kept} {
		if len(topics) == 0 {
			continue
		}
		if err := retry(ctx, func() error { return configure(ctx, s.admin, topics) }); err != nil {
			return err
		}
	}
	for _, t := range s.stores() {
		if p := s.journal.Store(t.Name); p != nil && p.Retention >= 0 && (s.journal.Stage == journal.Copying || s.pastCutover()) {
			t.Retention = min(t.Retention, p.Retention)
		}
	}
	return nil
}

// examine judges the topics by all that is committed in them now. It reads only the records that it has not seen.
func (s *Scaling) examine(ctx context.Context) (err error) {
	var done, total int64
	for i := range s.topics {
		t := &s.topics[i]
		logs, err := logread.CommittedExtents(ctx, s.client, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
		t.extents = logs
		next := logread.Starts(logs)
		if t.evidence != nil {
			next = t.evidence.Next
		}
		total += logread.Remaining(logs, next)
	}
	s.move.Committed, err = s.TaskOffsets(ctx, s.move.Record)
	if err != nil {
		return err
	}
	s.classifier.report = func(offsets int64) {
		done += offsets
		s.request.Observer.Progress("Checking", done, total)
	}
	if err := inOrder(ctx, s.classifier.read, s.examineKeptJoins); err != nil {
		return err
	}
	err = s.offerKeeps(errors.Join(s.classifier.classify(time.Now()), s.refuseLateRecords(), s.sampleInputs(ctx), s.refuseJoins()))
	for _, t := range s.stores() {
		if t.evidence != nil && t.evidence.Records == 0 && t.scaledAs == "" {
			t.Kind = "" // its first entries decide
		}
		if t.Kind != "" && t.Refusal == nil && s.move.declared(t) == "" && t.hasFleetingProof() {
			t.provenAs = t.Kind
		}
	}
	return err
}

// hasFleetingProof reports whether the kind of a store rests on the records of a repartition topic, which the application purges.
func (t *Topic) hasFleetingProof() bool {
	f := t.evidence.Fits[t.Kind]
	if f == nil || t.sources.Regular() && f.PlacementProves(t.before()) {
		return false
	}
	return slices.ContainsFunc(t.sources, func(s *evidence.Sample) bool { return s.Repartition && f.FedBy[s.Topic] })
}
