package mover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/taskmeta"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// newUndoable returns an application whose fake is both Kafka and the daemon. So the commit at the daemon, which the command's member at
// Kafka would prevent, is only acknowledged.
func newUndoable(t *testing.T, partitions int32) *scaled {
	a := newScaled(t, partitions)
	a.kafka.ControlKey(int16(kmsg.OffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
		a.kafka.KeepControl()
		req := r.(*kmsg.OffsetCommitRequest)
		if record := a.record(); req.MemberID != "" || record == nil || record.Phase != scale.Undoing {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, topic := range req.Topics {
			answer := kmsg.OffsetCommitResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				answer.Partitions = append(answer.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition})
			}
			resp.Topics = append(resp.Topics, answer)
		}
		return resp, nil, true
	})
	return a
}

func (c *command) undo(q UndoRequest) (UndoReport, error) {
	q.Observer = c
	u, err := c.application().PlanUndo(c.ctx, c.connect(), q)
	var report UndoReport
	if err == nil {
		report, err = u.Report(), u.Run(c.ctx)
	}
	require.Empty(c.t, slices.Collect(maps.Keys(c.on)), "events that did not happen; %v", err)
	return report, err
}

func (a *scaled) undoes(q UndoRequest) UndoReport {
	a.t.Helper()
	report, err := a.command(nil).undo(q)
	require.NoError(a.t, err)
	require.Nil(a.t, a.record())
	for name := range a.state {
		require.Len(a.t, a.ends(name), int(a.partitions))
	}
	a.requireState("app", a.partitions)
	require.Len(a.t, a.topics(), len(a.state)+2, "the input, the changelogs and the manifest: %q", a.topics())
	return report
}

func (a *scaled) refusesUndo(q UndoRequest, says string) {
	a.t.Helper()
	before := a.footprint()
	_, err := a.command(nil).undo(q)
	require.ErrorContains(a.t, err, says)
	require.Equal(a.t, before, a.footprint())
}

func (a *scaled) offsetsOf(list func(*kadm.Client) (kadm.ListedOffsets, error)) (offsets []int64) {
	listed, err := list(kadm.NewClient(a.connect()))
	require.NoError(a.t, err)
	for _, o := range listed.Offsets().Sorted() {
		offsets = append(offsets, o.At)
	}
	return offsets
}

func (a *scaled) ends(topic string) []int64 {
	return a.offsetsOf(func(c *kadm.Client) (kadm.ListedOffsets, error) { return c.ListEndOffsets(a.t.Context(), topic) })
}

func (a *scaled) requireOffsets(want []int64) {
	a.t.Helper()
	for p, at := range want {
		require.Equal(a.t, at, a.committed("app")["orders"][int32(p)].At, "partition %d", p)
	}
}

// A disk is the store counts as the tasks with the numbers of real partitions have it, with their checkpoints.
type disk struct {
	entries     map[string]string
	checkpoints []int64
}

func (a *scaled) disk() disk {
	return disk{a.restored(counts, a.partitions), a.ends(counts)[:a.partitions]}
}

// requireRestores plays an instance without transactions: it finds its checkpoints out of range, and restores on top of its entries.
func (a *scaled) requireRestores(d disk) {
	a.t.Helper()
	starts := a.offsetsOf(func(c *kadm.Client) (kadm.ListedOffsets, error) { return c.ListStartOffsets(a.t.Context(), counts) })
	for p, checkpoint := range d.checkpoints {
		require.Greater(a.t, starts[p], checkpoint)
	}
	for _, r := range a.records(counts, a.partitions) {
		at := fmt.Sprintf("%d %q", r.Partition, r.Key)
		d.entries[at] = show(r)
		if r.Value == nil {
			delete(d.entries, at)
		}
	}
	require.Equal(a.t, a.expected(a.state[counts], a.partitions), d.entries)
}

// checkpoint commits the ends of the input, and returns them with a function that takes the expected state back to this moment.
func (a *scaled) checkpoint() (offsets []int64, rewind func()) {
	offsets = a.ends("orders")
	for p, end := range offsets {
		a.commit("app", "orders", int32(p), end, metadata(7))
	}
	state := map[string]map[string]keyed{counts: maps.Clone(a.state[counts]), hourly: maps.Clone(a.state[hourly])}
	return offsets, func() { a.state = state }
}

func (a *scaled) addEntries(names ...string) {
	w := *a.world
	w.client = a.connect()
	for i, name := range names {
		a.state[counts][name] = entry(i, name, name)
		w.write(counts, a.tasks(), []keyed{a.state[counts][name]})
	}
}

var rewinding = UndoRequest{Rewind: true, AssumeWiped: true}

func TestUndoMergesTheStateOfTwoScalings(t *testing.T) {
	a := newUndoable(t, 2)
	disks := []disk{a.disk()}
	for _, factor := range []int32{2, 4} {
		a.scales(factor)
		disks = append(disks, a.disk())
		a.process(40)
	}
	a.refusesUndo(UndoRequest{}, "its group has members")
	a.stops()
	a.undoes(UndoRequest{})
	a.requireOffsets(a.ends("orders"))
	for _, d := range disks {
		a.requireRestores(d)
	}
	require.Equal(t, []string{"compact", oneYear}, []string{a.setting(counts, "cleanup.policy"), a.setting(counts, deleteRetentionConfig)})

	a.process(20)
	before := a.footprint()
	a.undoes(UndoRequest{})
	require.Equal(t, before, a.footprint(), "a repeated command leaves an application alone that has run since")

	a.refuses(2, "streams end-retention app first")
	a.endsRetention()
	require.Equal(t, "0", a.setting(counts, deleteRetentionConfig))
	a.scales(2)
}

func TestRewindGoesBackToTheFirstScaling(t *testing.T) {
	a := newUndoable(t, 2)
	var offsets []int64
	var rewind func()
	c := a.command(events{"Backing up 1": func(*command) { a.process(9) }, "before draining": func(*command) {
		a.process(9)
		offsets, rewind = a.checkpoint()
	}})
	require.NoError(t, c.scale(2))
	require.Positive(t, c.report.Backup.Bytes)
	a.process(40)
	require.Nil(t, a.scales(4).Backup)
	a.addEntries("a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l")
	d := a.disk()
	a.kafka.Compact()
	a.stops()
	a.refusesUndo(UndoRequest{Rewind: true}, "--assume-wiped-disks")
	rewind()
	report := a.undoes(rewinding)
	a.requireOffsets(offsets)
	a.requireRestores(d)
	require.Equal(t, RepeatReport{"orders", 1, offsets[1], a.ends("orders")[1]}, report.Repeated[1])
}

func TestTheSameUndoResumesAfterAnyCrash(t *testing.T) {
	for _, point := range []string{
		"Saving the state 2", "before draining", "draining", "before undoing", "undoing", "Creating a topic 1", "Skipping the old offsets 2",
		"Writing the state 2", "Creating a topic 2", "Committing the offsets 1", "before none", "none",
	} {
		for _, q := range []UndoRequest{{}, rewinding} {
			t.Run(fmt.Sprint(point, " rewind=", q.Rewind), func(t *testing.T) {
				a := newUndoable(t, 2)
				offsets, rewind := a.checkpoint()
				a.scales(2)
				a.process(30)
				a.stops()
				d := a.disk()
				_, err := a.command(events{point: (*command).die}).undo(q)
				require.Error(t, err)
				a.endLease()
				if record := a.record(); record != nil && record.Phase == scale.Undoing {
					a.refuses(4, "its undo is not finished")
					a.refusesUndo(UndoRequest{Rewind: !q.Rewind}, "an earlier command has begun")
					_, err := a.command(nil).application().Forget(t.Context())
					require.ErrorIs(t, err, errUndoing)
					groups, err := a.admin.DescribeGroups(t.Context(), "app")
					require.NoError(t, err)
					require.Len(t, groups["app"].Members, 1, "no instance can join at Kafka")
				} else if record != nil {
					a.requireState("app", a.tasks())
				}
				if q.Rewind {
					rewind()
				} else {
					offsets = a.ends("orders")
				}
				a.undoes(q)
				a.requireOffsets(offsets)
				a.requireRestores(d)
			})
		}
	}
}

func TestAnUndoThatWakesUpChangesNothing(t *testing.T) {
	for _, point := range []string{"draining", "undoing", "Deleting a topic 2", "Skipping the old offsets 1", "Committing the offsets 1"} {
		t.Run(point, func(t *testing.T) {
			a := newUndoable(t, 2)
			a.scales(2)
			a.stops()
			var finished []any
			_, err := a.command(events{point: func(*command) {
				a.undoes(UndoRequest{})
				a.process(20)
				finished = a.footprint()
			}}).undo(UndoRequest{})
			require.Error(t, err)
			require.Equal(t, finished, a.footprint())
		})
	}
}

func TestRefusalsOfAnUndo(t *testing.T) {
	a := newUndoable(t, 2)
	a.refusesUndo(UndoRequest{}, "it is not scaled")
	a.request.NoBackup = true
	require.Nil(t, a.scales(2).Backup)
	a.stops()
	a.refusesUndo(rewinding, "made by v0.5.0 or with --no-backup")

	a.offsets[0].Offset = 0
	a.refusesUndo(UndoRequest{}, "would count twice")
	a.stops()

	both := []*kgo.Record{{Topic: counts, Partition: 0, Key: []byte("max"), Value: []byte("1")}, {Topic: counts, Partition: 2, Key: []byte("max"), Value: []byte("2")}}
	require.NoError(t, a.connect().ProduceSync(t.Context(), both...).FirstErr())
	a.refusesUndo(UndoRequest{}, "1 entries of the store counts have a key that another task has too")
	both[0].Value, both[1].Value = nil, nil
	require.NoError(t, a.connect().ProduceSync(t.Context(), both...).FirstErr())

	a.outdated = true
	a.refusesUndo(UndoRequest{}, "upgrade all of them")
	a.outdated = false
	a.undoes(UndoRequest{})
}

func TestARewindNeedsItsRecordsAndItsBackup(t *testing.T) {
	a := newUndoable(t, 1)
	offsets, _ := a.checkpoint()
	a.scales(2)
	a.process(10)
	a.stops()
	a.purge("orders", 0, offsets[0]+1)
	a.refusesUndo(rewinding, "the backup needs its records from offset 80 on")
	a.endsRetention()
	details, err := kadm.NewClient(a.connect()).ListTopics(t.Context())
	require.NoError(t, err)
	require.Empty(t, journal.ForBackup.Topics("app", details))
	a.refusesUndo(rewinding, "there is no backup")
}

func TestUndoFollowsAnInputThatHasGrown(t *testing.T) {
	a := newUndoable(t, 2)
	a.scales(2)
	a.stops()
	d, read := a.disk(), a.ends("orders")
	_, err := a.admin.UpdatePartitions(t.Context(), 3, "orders")
	require.NoError(t, err)
	a.partitions = 3
	w := *a.world
	w.client = a.connect()
	w.write("orders", 3, written(30, none))
	a.refusesUndo(rewinding, "has grown")
	a.undoes(UndoRequest{})
	a.requireOffsets(append(read, 0))
	a.requireRestores(d)
}

func TestUndoShrinksTheChangelogsOfAnAbandonedScaling(t *testing.T) {
	a := newUndoable(t, 2)
	a.diesAt("warming", 2)
	a.endLease()
	a.process(20)
	a.group.Members = 0
	offsets, _ := a.checkpoint()
	a.undoes(UndoRequest{})
	a.requireOffsets(offsets)
}

func TestARewindSkipsWhatTheApplicationHasWrittenToItsInput(t *testing.T) {
	a := newUndoable(t, 1)
	a.writesOrders = true
	_, rewind := a.checkpoint()
	unread := a.records("orders", 1)[75:]
	a.commit("app", "orders", 0, 75, metadata(7))
	a.scales(2)
	a.process(10)
	a.stops()
	a.refusesUndo(rewinding, "add --own-topic orders")
	rewind()
	a.undoes(UndoRequest{Rewind: true, AssumeWiped: true, OwnTopics: []string{"orders"}})
	a.requireOffsets([]int64{90})
	require.Equal(t, shown(unread), shown(a.records("orders", 1)[90:]))
}

func shown(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, show(r))
	}
	return all
}

func TestUndoKeepsUnreadRepartitionRecords(t *testing.T) {
	const pages = "app-pages" + repartition
	for _, q := range []UndoRequest{{}, rewinding} {
		t.Run(fmt.Sprint("rewind=", q.Rewind), func(t *testing.T) {
			a := newUndoable(t, 1)
			a.store("pages"+repartition, 1, "delete", written(40, none))
			a.storeTopology(
				topology.Subtopology{Sources: []string{"orders"}, RepartitionSinks: []string{pages}, Changelogs: internalTopics("counts"+changelog, "hourly"+changelog)},
				topology.Subtopology{RepartitionSources: internalTopics("pages" + repartition)},
			)
			a.declared.Repartitions = map[string]Kind{"pages": KeyValue}
			all := a.records(pages, 1)
			a.checkpoint()
			a.commit("app", pages, 0, 5, metadata(7))
			require.NoError(t, a.command(events{"before draining": func(*command) { a.commit("app", pages, 0, 10, metadata(7)) }}).scale(2))
			a.stops()
			a.otherOffsets = map[string][]scale.Offset{pages: {{Partition: 0, Offset: 20}, {Partition: 1, Offset: 35}}}
			a.purge(pages, 0, 20)
			want := all[10:]
			if !q.Rewind {
				want = slices.DeleteFunc(all, func(r *kgo.Record) bool {
					return r.Offset < a.otherOffsets[pages][partitionOf(string(r.Key), 2)].Offset
				})
			}
			_, err := a.command(nil).undo(q)
			require.NoError(t, err)
			require.Equal(t, shown(want), shown(a.records(pages, 1)))
			require.Equal(t, []int64{0}, []int64{a.committed("app")[pages][0].At})
		})
	}
}

func TestAnUndoGoesOnAtTheEarliestFinalResultsOnlyWithConsent(t *testing.T) {
	for name, tt := range map[string]struct{ behind, want string }{
		"behind":        {metadata(5, 3), metadata(9, 3)},
		"never emitted": {metadata(5), taskmeta.WithEmits(metadata(9, 7), nil)},
	} {
		t.Run(name, func(t *testing.T) {
			a := newUndoable(t, 1)
			a.scales(2)
			a.stops()
			a.offsets[0].Metadata, a.offsets[1].Metadata = metadata(9, 7), tt.behind
			a.refusesUndo(UndoRequest{}, "--accept-inexact-final-results")
			a.undoes(UndoRequest{Declared: Move{AcceptInexactFinals: true}})
			require.Equal(t, tt.want, a.committed("app")["orders"][0].Metadata)
		})
	}
}

// A task that has processed nothing since its start does not commit past an aborted record.
func TestAbortedRecordsAreNotUnreadForAnApplicationThatReadsCommittedOnes(t *testing.T) {
	a := newUndoable(t, 1)
	a.scales(2)
	keys := map[int32]string{}
	for n := range 20 {
		keys[partitionOf(user(n), 2)] = user(n)
	}
	producer := a.connect(kgo.TransactionalID("producer"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte(keys[0])}).FirstErr())
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	a.write("orders", 1, []keyed{entry(0, keys[1], keys[1])})
	a.stops()
	a.refusesUndo(UndoRequest{}, "add --assume-read-committed")

	declared := UndoRequest{Declared: Move{AssumeReadCommitted: true}}
	a.offsets[0].Offset = 0
	a.refusesUndo(declared, "would count twice")
	a.stops()
	a.undoes(declared)
	a.requireOffsets(a.ends("orders"))
}

func TestAnUndoSaysThatItDeletesTheBackup(t *testing.T) {
	for _, backup := range []bool{true, false} {
		t.Run(fmt.Sprint("backup=", backup), func(t *testing.T) {
			a := newUndoable(t, 1)
			a.request.NoBackup = !backup
			a.scales(2)
			a.stops()
			notes := a.undoes(UndoRequest{}).Warnings
			require.Equal(t, backup, slices.ContainsFunc(notes, func(note string) bool { return strings.Contains(note, "deletes the backup") }), notes)
		})
	}
}
