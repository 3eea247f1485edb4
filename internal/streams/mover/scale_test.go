package mover

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

type events = map[string]func(*command)

func TestARunningApplicationIsScaledTwice(t *testing.T) {
	for _, partitions := range []int32{1, 3} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			a := newScaled(t, partitions)
			process := func(*command) { a.process(9) }
			for _, factor := range []int32{2, 6} {
				a.group.ColdTasks = int(factor) / 6
				on := events{"copying": process, "Copying 1": process, "warming": process, "before draining": process, "open": process}
				if a.group.ColdTasks > 0 {
					on["Warming up, tasks left: 1 1"] = func(*command) { a.group.ColdTasks = 0 }
				}
				require.NoError(t, a.command(on).scale(factor))
				a.requireState("app", partitions*factor)
			}
			for _, r := range a.records(hourly, partitions) {
				require.WithinDuration(t, recently, r.Timestamp, time.Minute, "a tombstone keeps its entry's timestamp")
			}
			before := a.footprint()
			a.scales(6)
			require.Equal(t, before, a.footprint())
			a.refuses(8, "no multiple of the present one, 6")
		})
	}
}

var crashPoints = []string{
	"before copying", "copying", "Copying 2", "Copying 4", "warming", "draining", "before cut", "cut", "before copied", "copied",
	"Writing tombstones 2", "Writing tombstones 4", "before shown", "shown", "before open",
}

// Between the attempts the application goes on if it may, and Kafka compacts.
func TestTheSameCommandResumesAfterAnyCrash(t *testing.T) {
	for _, point := range crashPoints {
		t.Run(point, func(t *testing.T) {
			a := newScaled(t, 2)
			for _, factor := range []int32{2, 4} {
				a.diesAt(point, factor)
				if factor == 2 {
					a.endLease()
				}
				a.process(30)
				a.process(1)
				a.kafka.Compact()
				if !a.record().Paused() {
					a.requireState("app", a.tasks())
				}
				a.scales(factor)
			}
		})
	}
}

func TestAResumedCommandCopiesOnlyTheRest(t *testing.T) {
	a := newScaled(t, 2)
	a.diesAt("warming", 2)
	a.process(5)
	for _, store := range a.scales(2).Stores {
		require.LessOrEqual(t, store.Copied, int64(5))
	}
}

func TestACommandThatWakesUpIsFenced(t *testing.T) {
	for _, point := range crashPoints[:len(crashPoints)-1] {
		t.Run(point, func(t *testing.T) {
			a := newScaled(t, 2)
			require.Error(t, a.command(events{point: func(*command) {
				a.scales(2)
				a.process(50)
			}}).scale(2))
			a.requireState("app", 4)
			a.scales(4)
		})
	}
}

func TestAPlanFromBeforeAnotherCommandIsMadeAgain(t *testing.T) {
	a := newScaled(t, 2)
	c, d := a.command(nil), a.description()
	s, err := c.application().Plan(t.Context(), Request{Factor: 2, Declared: a.declared, Observer: c, Description: d, Vouched: Vouched{PerKey: ownProcessors(d)}})
	require.NoError(t, err)
	a.scales(2)
	a.process(50)
	before := a.footprint()
	require.NoError(t, s.Run(t.Context()))
	require.Equal(t, before, a.footprint())
}

func TestAfterTheCutoverTheCommandResumesByItself(t *testing.T) {
	for _, point := range []string{"cut", "Writing tombstones 2", "shown"} {
		t.Run(point, func(t *testing.T) {
			a := newScaled(t, 2)
			c := a.command(events{point: func(*command) {
				a.kafka.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
					return answerProduce(r, kerr.InvalidRecord.Code), nil, true
				})
			}})
			require.NoError(t, c.scale(2))
			require.Positive(t, c.report.Stores[0].Copied)
			a.requireState("app", 4)
		})
	}
}

func TestLostResponsesOfTheDaemon(t *testing.T) {
	a, on := newScaled(t, 2), events{}
	for phase := scale.Open; phase <= scale.Shown; phase++ {
		on["before "+phase.String()] = func(c *command) { c.lose = io.EOF }
	}
	require.NoError(t, a.command(on).scale(2))
	a.requireState("app", 4)
}

func TestACopyThatCannotBeContinuedIsMadeAgain(t *testing.T) {
	for name, meanwhile := range map[string]func(*scaled) int32{
		"a higher factor": func(a *scaled) int32 {
			a.refuses(3, "no multiple of 2, to which an earlier attempt")
			return 4
		},
		"compaction has removed deletions": func(a *scaled) int32 {
			a.set(counts, deleteRetentionConfig, "0")
			a.process(40)
			a.process(5)
			a.kafka.Compact()
			return 2
		},
		"retention has removed copies": func(a *scaled) int32 {
			a.purge(hourly, 3, -1)
			return 2
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newScaled(t, 2)
			a.diesAt("warming", 2)
			a.endLease()
			factor := meanwhile(a)
			a.diesAt("Deleting an outdated copy 1", factor)
			a.scales(factor)
		})
	}
}

func TestRestoredDaemonsDamageNothing(t *testing.T) {
	for _, end := range []string{"Writing tombstones 2", "shown", "before open"} {
		t.Run(end, func(t *testing.T) {
			a := newScaled(t, 2)
			var backups []*scale.App
			on := events{}
			for _, event := range []string{"before copying", "copying", "warming", "draining", "cut", "copied"} {
				on[event] = func(*command) { backups = append(backups, a.record()) }
			}
			require.NoError(t, a.command(on).scale(2))
			on[end] = (*command).die
			require.Error(t, a.command(on).scale(4))
			a.endLease()
			a.process(20)
			if end == "before open" { // the journal alone suffices
				require.NoError(t, remove(t.Context(), a.admin, []string{fence.Witness("app", 2), fence.Witness("app", 4)}))
			}
			present := a.record()
			for _, backup := range slices.DeleteFunc(backups, func(b *scale.App) bool { return b == present }) {
				a.restore(backup)
				a.refuses(4, "restore from an older backup")
			}
			a.restore(present)
			a.scales(4)
		})
	}
}

func TestARestoreBeforeTheTombstonesIsResumed(t *testing.T) {
	a := newScaled(t, 2)
	a.diesAt("cut", 2)
	a.restore(nil)
	a.scales(2)
}

func TestTheCutoverWaitsForTasksAndTransactions(t *testing.T) {
	a := newScaled(t, 2)
	late := written(400, none)[slices.IndexFunc(written(50, none), func(k keyed) bool { return partitionOf(k.key, 4) == 3 })+100]
	instance := *a.world
	instance.client = a.connect(kgo.TransactionalID("instance"))
	require.NoError(t, instance.client.BeginTransaction())
	instance.write(counts, 2, []keyed{late})
	a.state[counts][late.key] = late
	a.group.Undrained = "a task runs"
	require.NoError(t, a.command(events{
		"waiting: a task runs 1": func(*command) { a.group.Undrained = "" },
		"waiting: a transaction in " + counts + " is open 1": func(*command) {
			require.NoError(t, instance.client.EndTransaction(t.Context(), kgo.TryCommit))
		},
		"cut": func(*command) { a.write(counts, 2, []keyed{entry(1, late.key, late.key)}) }, // by an instance that has lost its session
	}).scale(2))
	a.requireState("app", 4)
}

func TestALateRefusalReopensTheApplication(t *testing.T) {
	for says, meanwhile := range map[string]func(*scaled){
		"the store counts has other keys than its input": func(a *scaled) { a.write(counts, 1, []keyed{entry(1, "key-1", "total")}) },
		"its topology or its topics have changed":        func(a *scaled) { a.storeTopology(reading("counts", "orders")) },
		"were deleted during the copy":                   func(a *scaled) { a.purge(hourly, 1, 3) },
	} {
		t.Run(says, func(t *testing.T) {
			a := newScaled(t, 1)
			err := a.command(events{"draining": func(*command) { meanwhile(a) }}).scale(2)
			require.ErrorContains(t, err, says)
			require.ErrorContains(t, err, "The application can run")
			require.Equal(t, scale.Open, a.record().Phase)
			require.False(t, a.record().Scaled())
		})
	}
}

func TestTheFirstEntriesOfAStoreDecideItsKind(t *testing.T) {
	a := newScaled(t, 2)
	const visits = "app-visits" + changelog
	a.topic(visits, 2, windows)
	a.storeTopology(reading("visits", "orders"))
	a.state = map[string]map[string]keyed{visits: {}}
	for _, e := range written(50, session) {
		a.state[visits][string(e.record.Key)] = e
	}
	require.NoError(t, a.command(events{"draining": func(*command) { a.write(visits, 2, written(50, session)) }}).scale(2))
	a.requireState("app", 4)
}

func TestAnApplicationWithoutStateIsScaled(t *testing.T) {
	a := newScaled(t, 2)
	a.storeTopology(topology.Subtopology{Sources: []string{"orders"}})
	a.state = nil
	a.diesAt("cut", 2)
	a.scales(2)
	require.NotContains(t, a.topics(), journal.Topic("app"))
}

func TestAnApplicationThatHasGivenUpItsStoresIsScaledAgain(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.storeTopology(topology.Subtopology{Sources: []string{"orders"}})
	a.state = nil
	a.diesAt("cut", 4)
	a.scales(4)
}

func TestScalingRefusals(t *testing.T) {
	classic := func(a *scaled) { a.stored = nil }
	for says, prepare := range map[string]func(*scaled){
		"counts-changelog cannot be divided by key": func(a *scaled) { a.write(counts, 1, written(20, none)) },
		"the store of a foreign-key join": func(a *scaled) {
			classic(a)
			a.topic("app-KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-0000000007"+changelog, 2, "compact")
		},
		"app-fixed-repartition has a fixed size": func(a *scaled) {
			a.topic("app-fixed"+repartition, 2, "delete")
			a.stored.Subtopologies[0].RepartitionSources = []topology.InternalTopic{{Name: "app-fixed" + repartition, Partitions: 2}}
		},
		"app-odd-repartition has a fixed size": func(a *scaled) {
			classic(a)
			a.topic("app-odd"+repartition, 3, "delete")
			a.group.Inputs = append(a.group.Inputs, "app-odd"+repartition)
			a.declared.Repartitions = map[string]Kind{"odd": KeyValue}
		},
		"add --repartition counts=resize": func(a *scaled) { // it has no offsets, and the name of a store
			classic(a)
			a.topic("app-counts"+repartition, 2, "delete")
			a.group.Inputs = append(a.group.Inputs, "app-counts"+repartition)
		},
		"orders serves as a changelog":    func(a *scaled) { a.stored.Subtopologies[0].Changelogs[0].Name = "orders" },
		"add --topology FILE":             func(a *scaled) { a.stored, a.undescribed = nil, true },
		"Add --assume-unversioned counts": func(a *scaled) { a.set(counts, compactionLagConfig, "1000") },
		"the store counts is versioned": func(a *scaled) {
			a.stored.Subtopologies[0].Changelogs[0].Configs = []topology.Config{{Key: compactionLagConfig, Value: "86460000"}}
		},
		"leaves nothing to scale":         func(a *scaled) { a.declared.Stores = map[string]Kind{"counts": Keep} },
		"is not a session store":          func(a *scaled) { a.declared.Stores = map[string]Kind{"counts": Session} },
		"could not keep their timestamps": func(a *scaled) { a.set(counts, "message.timestamp.type", "LogAppendTime") },
		"has retention.bytes":             func(a *scaled) { a.set(hourly, "retention.bytes", "1000000") },
		"its input names has 1 partitions": func(a *scaled) {
			a.topic("names", 1, "delete")
			a.storeTopology(reading("counts", "orders", "names"))
		},
		"add --store former=keep": func(a *scaled) {
			classic(a)
			a.topic("app-former"+changelog, 5, "compact")
		},
		"app-scale-journal does not account for that": func(a *scaled) {
			a.diesAt("warming", 4)
			require.NoError(a.t, remove(a.t.Context(), a.admin, []string{journal.Topic("app")}))
		},
		"a task has written to the new partition": func(a *scaled) {
			a.diesAt("warming", 4)
			a.client = a.connect()
			a.write(counts, 8, written(20, none))
		},
		"are not where the default partitioner puts their key": func(a *scaled) { // only the entries that have moved may lie elsewhere
			a.scales(2)
			a.write(counts, 2, written(20, none))
		},
		"POLICY_VIOLATION": func(a *scaled) {
			a.kafka.ControlKey(int16(kmsg.CreatePartitions), func(r kmsg.Request) (kmsg.Response, error, bool) {
				resp := r.ResponseKind().(*kmsg.CreatePartitionsResponse)
				resp.Topics = []kmsg.CreatePartitionsResponseTopic{{Topic: counts, ErrorCode: kerr.PolicyViolation.Code}}
				return resp, nil, true
			})
		},
	} {
		t.Run(says, func(t *testing.T) {
			a := newScaled(t, 2)
			prepare(a)
			a.refuses(4, says)
		})
	}
}

func TestBothCopiesKeepTheCodec(t *testing.T) {
	for id, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		t.Run(fmt.Sprint(id), func(t *testing.T) {
			a := &scaled{world: newWorld(t), partitions: 1}
			a.client = a.connect(kgo.ProducerBatchCompression(codec))
			entries := written(50, none)
			for i := range entries {
				entries[i].record.Value = bytes.Repeat([]byte("value"), 100)
			}
			m := a.orders(1, 2, entries)
			a.store("counts"+changelog, 1, "compact", entries)
			a.requireMove(m)
			a.storeTopology(reading("counts", "orders"))
			a.scales(2)
			for _, r := range append(a.records("new-counts"+changelog, 2), a.records(counts, 2)...) {
				if used := int(r.Attrs.CompressionType()); r.Value != nil || used != 0 {
					require.Equal(t, id, used)
				}
			}
		})
	}
}

func TestOldWindowsOutliveAScaling(t *testing.T) {
	a := newScaled(t, 2)
	a.set(hourly, "retention.ms", "7200000")
	a.diesAt("cut", 2)
	require.Contains(t, a.scales(2).Warnings, hourly+" gets a longer retention.ms for the restore. Set 7200000 again when the application has caught up.")
	require.Regexp(t, `^9\d{7}$`, a.setting(hourly, "retention.ms"), "25 hours")
}

func TestACopyThatIsNotReadBackIsNotCommitted(t *testing.T) {
	a := newScaled(t, 1)
	err := a.command(events{"Copying 1": func(*command) {
		a.kafka.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) { return answerProduce(r, 0), nil, true })
	}}).scale(2)
	require.ErrorContains(t, err, "but its log reaches from offset 0 to 0")
	a.scales(2)
}
