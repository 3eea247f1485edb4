package coordinator

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/starts"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// quietWorld has the group g on a view of one real partition, and two daemons. The log begins at 10. Each virtual partition has a record
// at 50, and at 500 if the log is that long.
type quietWorld struct {
	*viewWorld
	daemons    [2]*readers.Registry // nil: it is down
	id         string
	generation int32
	doubts     int
}

func quietTest(t *testing.T, name string, test func(*testing.T, *quietWorld)) {
	subtest(t, name, func(t *testing.T) {
		w := &quietWorld{viewWorld: newViewWorld(t), daemons: [2]*readers.Registry{{}, {}}}
		w.start, w.high, w.records = 10, 200, []int64{50, 500}
		w.advancer.StartUnknown = func(string, string) { w.doubts++ }
		w.advancer.ProposeStarts = w.loop.StoreStarts
		w.elect()
		test(t, w)
	})
}

func (w *quietWorld) elect() {
	w.advancer.Starts = &starts.Book{Now: time.Now, Inquire: func(_ context.Context, in *readers.Inquiry) (replies []*readers.Reply, all bool) {
		for _, d := range w.daemons {
			if d != nil {
				replies = append(replies, d.Reply(in, time.Now()))
			}
		}
		return replies, len(replies) == len(w.daemons)
	}}
}

// join starts the only member, which holds the virtual partitions 0 to 2.
func (w *quietWorld) join() {
	time.Sleep(time.Second)
	req := joinRequest("g", "")
	req.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Topics: []string{orders.Name}}).AppendTo(nil)
	pending := w.send(req, 3)
	w.clock.advance(time.Millisecond)
	j := get[*kmsg.JoinGroupResponse](w.t, pending)
	held := consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: orders.Name, Partitions: []int32{0, 1, 2}}})
	require.Zero(w.t, get[*kmsg.SyncGroupResponse](w.t, w.send(&kmsg.SyncGroupRequest{
		Group: "g", Generation: j.Generation, MemberID: j.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: held}},
	}, 3)).ErrorCode)
	w.id, w.generation = j.MemberID, j.Generation
}

func (w *quietWorld) leave() {
	require.Zero(w.t, get[*kmsg.LeaveGroupResponse](w.t, w.send(&kmsg.LeaveGroupRequest{Group: "g", MemberID: w.id}, 1)).ErrorCode)
}

// told returns the offset that a client gets, or the negated error code.
func (w *quietWorld) told(clientID string, partition int32) int {
	g, to := kmsg.OffsetFetchRequestGroup{Group: "g"}, make(reply, 1)
	g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: orders.Name, Partitions: []int32{partition}}}
	w.loop.Serve(Call{Msg: &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{g}}, ClientID: clientID, Host: "/127.0.0.1", Broker: -1, To: to})
	code, offset := fetched(w.t, to)
	synctest.Wait()
	return int(offset) - int(code)
}

// read fetches at a daemon under the member's client id, on a connection that it closes.
func (w *quietWorld) read(daemon int, offset int64, partitions ...int32) {
	time.Sleep(time.Millisecond)
	w.daemons[daemon].NoteListOffsets("client", orders.Name, offset == w.start, time.Now())
	req := kmsg.FetchRequest{Version: 11, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{Topic: orders.Name}}}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p, FetchOffset: offset})
	}
	conn := w.daemons[daemon].Open()
	conn.Note("client", "/127.0.0.1", req.Version, req.AppendTo(nil), time.Now())
	conn.Close()
}

// begin starts a member that has no offsets, and fetches some of its partitions at the second daemon.
func (w *quietWorld) begin(offset int64, partitions ...int32) {
	w.join()
	for p := range int32(3) {
		require.Equal(w.t, -1, w.told("client", p))
	}
	w.read(1, offset, partitions...)
}

// commitOne commits the virtual partition 0, and lets the log grow.
func (w *quietWorld) commitOne() {
	time.Sleep(time.Second)
	require.Zero(w.t, commitCode(w.t, w.commit("g", w.id, w.generation, 220)))
	w.high = 600
}

// restart returns the offset of the virtual partition 1 that the next member gets.
func (w *quietWorld) restart() int {
	w.leave()
	w.join()
	return w.told("client", 1)
}

func (w *quietWorld) restartDaemon() {
	time.Sleep(time.Second)
	w.daemons[1] = new(readers.Registry)
	w.daemons[1].CoverFrom(time.Now())
}

func (w *viewWorld) next(c fetch.Cursor) cursor.Next {
	from := c.From
	if from < 0 {
		from = w.start
	}
	if i, _ := slices.BinarySearch(w.records, from); i < len(w.records) && w.records[i] < w.high {
		return cursor.Next{Offset: w.records[i], Found: true}
	}
	return cursor.Next{Offset: w.high}
}

// A member gets one less than a stored offset, in case it resumes after it.
func TestAQuietVirtualPartitionResumesWhereItsGroupBegan(t *testing.T) {
	quietTest(t, "latest", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.commitOne()
		w.rounds(1)
		w.elect()
		require.Equal(t, 499, w.restart())
		w.hanging = true
		require.Equal(t, 200, w.told("client", 1), "Kafka does not respond")
		w.hanging, w.truncated = false, true
		require.Equal(t, 200, w.told("client", 1), "the advance is void")
		w.truncated = false
		require.Equal(t, 199, w.told("client", 1))
		require.Zero(t, w.doubts)
	})
	quietTest(t, "it restarts before any round", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 199, w.restart())
	})
	quietTest(t, "it stops before any round", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.commitOne()
		w.leave()
		w.rounds(1)
		require.Equal(t, 499, w.told("monitor", 1))
	})
	quietTest(t, "its owner has never fetched, or has begun later", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0)
		w.read(0, 210, 2)
		w.commitOne()
		require.Equal(t, []int{199, 199}, []int{w.restart(), w.told("client", 2)})
	})
	quietTest(t, "latest in an empty log", func(t *testing.T, w *quietWorld) {
		w.start = 0
		w.begin(200, 0, 1, 2)
		w.start, w.records = 200, []int64{200}
		w.commitOne()
		w.rounds(1)
		require.Equal(t, 200, w.restart())
	})
	quietTest(t, "a daemon restarts before the commit", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.rounds(1)
		w.restartDaemon()
		time.Sleep(time.Hour)
		w.commitOne()
		require.Equal(t, 199, w.restart())
	})
	quietTest(t, "a daemon is down all the time", func(t *testing.T, w *quietWorld) {
		w.daemons[0] = nil
		w.begin(200, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 199, w.restart())
	})
	quietTest(t, "a namesake has read the history before", func(t *testing.T, w *quietWorld) {
		w.read(0, 20, 0, 1, 2)
		w.begin(200, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 199, w.restart())
	})
	quietTest(t, "the tasks of a scaled application", func(t *testing.T, w *quietWorld) {
		w.scale()
		w.begin(200, 0, 1, 2)
		w.commitOne()
		w.rounds(1)
		require.Equal(t, 499, w.told("client", 1))
	})
}

// The daemon pauses a scaled application for a release or a changed input. Kafka would not have closed its tasks then.
func TestAScaledTaskWithoutACommitResumesWhereItBegan(t *testing.T) {
	for name, scaled := range map[string]bool{"scaled": true, "a view, as on Kafka": false} {
		quietTest(t, name, func(t *testing.T, w *quietWorld) {
			want := -1
			if scaled {
				w.scale()
				want = 200
			}
			w.begin(200, 0, 1, 2)
			w.rounds(2)
			w.high = 600 // during the pause
			w.rounds(1)
			require.Equal(t, want, w.told("client", 1))
			require.Equal(t, -1, w.told("monitor", 1), "it is no commit")
			w.leave()
			w.rounds(1)
			w.join()
			require.Equal(t, -1, w.told("client", 1), "a restart applies auto.offset.reset, as on Kafka")
		})
	}
}

// scale makes the group a scaled application, with three tasks for its partition.
func (w *quietWorld) scale() {
	w.advancer.Views = func() *view.Image { return new(view.Image) }
	app := &scale.App{Name: "g", Sequence: 1, Phase: scale.Open, Factor: 3, Target: 3, Inputs: []scale.Input{{Topic: orders.Name, ID: orders.ID, Partitions: 1}}}
	w.advancer.Apps = func() scale.Apps { return scale.Apps{app} }
}

func (w *quietWorld) storedStarts() (stored []image.ViewStart) {
	w.loop.ReadImage(func(st *image.State) { stored = st.Group("g").ViewStarts })
	return stored
}

// The first commit in a quiet topic may come days after the start.
func TestTheStartOfAViewOutlastsItsLeader(t *testing.T) {
	begun := func(w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.rounds(1)
		w.restartDaemon()
		w.elect()
	}
	for name, meanwhile := range map[string]func(*quietWorld){
		"no round":      func(*quietWorld) {},
		"two elections": func(w *quietWorld) { w.rounds(2); w.elect(); w.rounds(1) },
		"a rebalance":   func(w *quietWorld) { w.told("client", 0); w.read(0, 210, 0, 1, 2); w.rounds(1) },
		"a growth": func(w *quietWorld) {
			w.rounds(1)
			grown := *w.advancer.Views().Named(orders.Name)
			grown.Growths = []view.Growth{{Partitions: 2, Factor: grown.Factor, First: grown.Size()}}
			views := w.advancer.Views().With(grown)
			w.advancer.Views = func() *view.Image { return views }
		},
	} {
		quietTest(t, name, func(t *testing.T, w *quietWorld) {
			begun(w)
			meanwhile(w)
			require.Equal(t, -1, w.told("monitor", 1), "a start is no commit")
			w.commitOne()
			require.Equal(t, 199, w.restart())
			require.Zero(t, w.doubts)
			w.rounds(2)
			require.Empty(t, w.storedStarts(), "the gaps are filled")
		})
	}
	quietTest(t, "a later member has earliest", func(t *testing.T, w *quietWorld) {
		begun(w)
		w.told("client", 1)
		w.read(0, 10, 1)
		w.rounds(1)
		w.elect()
		w.commitOne()
		require.Equal(t, 10, w.restart())
	})
	quietTest(t, "the fetch of a later member is missed", func(t *testing.T, w *quietWorld) {
		begun(w)
		w.told("client", 1)
		w.restartDaemon()
		w.rounds(1)
		w.elect()
		w.commitOne()
		require.Equal(t, 10, w.restart())
	})
	quietTest(t, "the members have gone back", func(t *testing.T, w *quietWorld) {
		begun(w)
		require.Zero(t, commitCode(t, w.commit("g", w.id, w.generation, 100)))
		require.Equal(t, 10, w.restart())
	})
	quietTest(t, "the group stops without a commit", func(t *testing.T, w *quietWorld) {
		begun(w)
		w.leave()
		w.rounds(1)
		w.high = 220
		w.begin(215, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 214, w.restart())
	})
}

func TestTheStartOfAVirtualPartitionSkipsNoRecord(t *testing.T) {
	quietTest(t, "earliest, and a namesake has fetched it in place of its owner", func(t *testing.T, w *quietWorld) {
		w.begin(10, 0)
		w.read(0, 200, 1, 2)
		w.commitOne()
		w.rounds(2)
		require.LessOrEqual(t, w.restart(), 50)
	})
	quietTest(t, "earliest needs no offset at the log start", func(t *testing.T, w *quietWorld) {
		w.records = []int64{10}
		w.begin(10, 0)
		w.commitOne()
		w.rounds(2)
		require.Equal(t, -1, w.restart())
	})
	quietTest(t, "without a commit it is as on Kafka", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.rounds(2)
		w.leave()
		w.rounds(1)
		w.high = 220
		w.begin(215, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 214, w.restart())
	})
	for name, doubt := range map[string]func(*quietWorld){
		"an election":                 func(w *quietWorld) { w.elect() },
		"a restart of its daemon":     func(w *quietWorld) { w.restartDaemon(); w.read(1, 210, 0, 1, 2) },
		"a failure of its daemon":     func(w *quietWorld) { w.daemons[1] = nil },
		"a slow member with earliest": func(w *quietWorld) { w.daemons[0].NoteListOffsets("client", orders.Name, true, time.Now()) },
		"an owner from before an election": func(w *quietWorld) {
			time.Sleep(time.Second)
			w.elect()
			w.told("client", 0)
			w.read(0, 210, 0)
		},
	} {
		quietTest(t, name, func(t *testing.T, w *quietWorld) {
			w.begin(200, 0, 1)
			doubt(w)
			w.commitOne()
			w.hanging = true
			require.Equal(t, -int(image.CoordinatorLoadInProgress), w.restart(), "the log start is not known")
			w.hanging = false
			require.Equal(t, 10, w.told("client", 1))
			require.Equal(t, 1, w.doubts)
		})
	}
	deleted := func(w *quietWorld, partitions ...int32) {
		w.begin(200, 0, 1, 2)
		w.commitOne()
		w.rounds(2)
		w.leave()
		req := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: orders.Name}}}
		for _, p := range partitions {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
		}
		require.Zero(w.t, get[*kmsg.OffsetDeleteResponse](w.t, w.send(req, 0)).ErrorCode)
		w.rounds(2)
		w.join()
	}
	quietTest(t, "an operator deletes the real partition", func(t *testing.T, w *quietWorld) {
		deleted(w, 0, 1, 2, 3, 4, 5)
		require.Equal(t, -1, w.told("client", 1))
	})
	quietTest(t, "an operator deletes a part of it", func(t *testing.T, w *quietWorld) {
		deleted(w, 1)
		require.Equal(t, 49, w.told("client", 1), "before its first record")
	})
}

// In a rolling deploy the group is never empty, so its positions are not stored under the new name.
func TestAGapBeginsAtItsPositionUnderAnotherName(t *testing.T) {
	former := view.View{Name: "former", ID: image.TopicID{99}, Topic: "t", Partitions: 1, Factor: 2}
	hasRead := func(w *quietWorld, fast, slow int64) {
		views := w.advancer.Views().With(former)
		w.advancer.Views = func() *view.Image { return views }
		offsets := image.OffsetTopic{Name: former.Name, ID: former.ID, Partitions: []image.OffsetPartition{
			{Partition: 0, Offset: fast, LeaderEpoch: -1}, {Partition: 1, Offset: slow, LeaderEpoch: -1},
		}}
		w.loop.ReadImage(func(st *image.State) {
			commit := (&image.OffsetAdopt{Group: "g", CommitTime: 1, Topics: []image.OffsetTopic{offsets}}).Commit()
			commit.Precondition = image.Precondition{Generation: w.generation}
			require.Equal(w.t, image.None, st.Apply(commit).Code)
		})
	}
	quietTest(t, "its keys are behind, and its owner has not fetched", func(t *testing.T, w *quietWorld) {
		w.join()
		hasRead(w, 200, 40)
		require.Equal(t, 200, w.told("client", 0))
		w.read(1, 200, 0)
		w.commitOne()
		w.rounds(2)
		require.Equal(t, 49, w.told("client", 1))
	})
	quietTest(t, "unless the offsets are separate", func(t *testing.T, w *quietWorld) {
		w.advancer.SeparateOffsets = true
		w.join()
		hasRead(w, 200, 40)
		require.Equal(t, []int{-1, -1, -1}, []int{w.told("client", 0), w.told("client", 1), w.told("client", 2)})
		w.read(1, 150, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 149, w.restart())
	})
	quietTest(t, "the leader has changed", func(t *testing.T, w *quietWorld) {
		w.join()
		hasRead(w, 200, 200)
		w.elect()
		w.commitOne()
		require.InDelta(t, 200, w.told("client", 1), 1)
		require.Zero(t, w.doubts)
	})
}

func (w *quietWorld) storedOffsets() (count int) {
	w.loop.ReadImage(func(st *image.State) {
		if offsets := st.Group("g").PlainOffsets(orders.Name, orders.ID); offsets != nil {
			offsets.Each(func(int32, image.Offset) { count++ })
		}
	})
	return count
}

// stable returns the virtual partition 1 in a request for stable offsets.
func (w *quietWorld) stable() kmsg.OffsetFetchResponseGroupTopicPartition {
	req := &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: orders.Name, Partitions: []int32{1}}}},
	}}
	return get[*kmsg.OffsetFetchResponse](w.t, w.send(req, 8)).Groups[0].Topics[0].Partitions[0]
}

func TestARealPartitionHasOffsetsForAllOrNone(t *testing.T) {
	all := int(orders.Partitions)
	quietTest(t, "a consumer that assigns partitions itself restarts", func(t *testing.T, w *quietWorld) {
		require.Equal(t, -1, w.told("any", 1))
		w.commitAt(0, 200)
		w.hanging = true
		require.Equal(t, -int(image.CoordinatorLoadInProgress), w.told("any", 1), "the log start is not known")
		w.hanging = false
		require.Equal(t, 10, w.told("any", 1))
		require.Equal(t, 1, w.doubts)
	})
	quietTest(t, "a tool lists the offsets", func(t *testing.T, w *quietWorld) {
		w.commitAt(2, 200)
		listed := get[*kmsg.OffsetFetchResponse](t, w.send(&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}}, 8))
		var offsets []int64
		for _, p := range listed.Groups[0].Topics[0].Partitions {
			offsets = append(offsets, p.Offset)
		}
		require.Equal(t, []int64{10, 10, 200, 10, 10, 10}, offsets)
	})
	quietTest(t, "nobody asks", func(t *testing.T, w *quietWorld) {
		w.commitAt(0, 200)
		w.rounds(2)
		require.Equal(t, all, w.storedOffsets())
		require.Positive(t, w.doubts)
	})
	quietTest(t, "a member's start is known to a monitor too", func(t *testing.T, w *quietWorld) {
		w.begin(200, 0, 1, 2)
		w.commitOne()
		require.Equal(t, 199, w.told("monitor", 1))
	})
	for verdict, want := range map[image.Verdict]int64{image.TxnCommitted: 10, image.TxnAborted: -1} {
		quietTest(t, "a transaction has the first commit", func(t *testing.T, w *quietWorld) {
			txn := image.Txn{TransactionalID: "tx", ProducerID: 1}
			stage := &image.TxnStage{Txn: txn, Commit: image.RangeCommit{Group: "g", Precondition: image.Precondition{Simple: true}, CommitTime: 1, MaxSteps: 1}}
			stage.Commit.Topics = []image.RangeTopic{{Name: orders.Name, ID: orders.ID, Partitions: []image.RangePartition{
				{Form: image.CommitPlain, Position: keyrange.Position{Offset: 200, LeaderEpoch: -1}, Verbatim: true},
			}}}
			require.NoError(t, w.loop.Replicate(t.Context(), []image.Record{stage})[0])
			require.EqualValues(t, image.UnstableOffsetCommit, w.stable().ErrorCode)
			require.Equal(t, -1, w.told("any", 1), "it does not ask for stable offsets")
			require.NoError(t, w.loop.Replicate(t.Context(), []image.Record{&image.TxnEnd{Decisions: []image.Decision{{Txn: txn, Verdict: verdict}}}})[0])
			got := w.stable()
			require.Equal(t, []int64{0, want}, []int64{int64(got.ErrorCode), got.Offset})
		})
	}
	quietTest(t, "they expire together", func(t *testing.T, w *quietWorld) {
		const days = 24 * time.Hour
		pass := func(d time.Duration) {
			w.clock.advance(d)
			synctest.Wait()
		}
		w.commitAt(1, 100)
		w.commitAt(0, 150)
		w.rounds(2)
		pass(5 * days)
		w.commitAt(0, 200)
		pass(5 * days)
		require.Equal(t, all, w.storedOffsets(), "the quiet ones would begin at the log start again")
		pass(5 * days)
		require.Equal(t, -1, w.told("any", 1))
	})
}
