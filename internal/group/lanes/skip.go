package lanes

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file acts on an offset that the fence of package mark has refused.
//
// Each lane is a new partition to the application, which may begin those at the log end. On Kafka it would have kept the whole partition and
// skipped nothing. So after a breach the split is undone: the lanes merge at their stored offsets, which the fence has kept below the skipped
// records, and the partition returns to its former owner, the one process that is known to go on with it.
//
// If the mark was lost, the member is not to blame. It only has to read the lane again from the stored offset.

// TakeBreach begins to undo the splits of the group, if the fence has found a skip.
func (pl *Planner) TakeBreach() {
	b := pl.lanes.Marks.TakeBreach(pl.group.Name)
	if b == nil {
		return
	}
	pl.watchdog.memory.Skipped(pl.breachText(b))
	for _, pi := range pl.group.Image.SplitPartitions() {
		pl.watchdog.memory.AddUndo(trust.Undo{Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Offset: trust.NoLimit, Owner: pl.group.Observed.LastOwner(pi)})
	}
	pl.watchdog.storeMemory()
}

func (pl *Planner) breachText(b *mark.Breach) string {
	place, verb := &b.Reader.Place, " fetched"
	if b.ByCommit {
		verb = " committed"
	}
	client := "client id " + strconv.Quote(b.Reader.Client.ID)
	if b.Reader.Client.Host != "" {
		client += " on host " + b.Reader.Client.Host
	}
	number, _ := NumberOf(pl.group, layout.NewKey(place.Topic, place.ID, place.Lane.Partition), place.Lane.Range)
	return client + verb + " lane " + strconv.Itoa(int(number)) + " of topic " + place.Topic + " at offset " + strconv.FormatInt(b.Offset, 10) +
		", but was served it only up to offset " + strconv.FormatInt(b.Mark, 10) + ", which skips records"
}

// undoSkips forgets the partitions that are whole again and have an owner.
func (wd *Watchdog) undoSkips() {
	wd.memory.DropUndos(func(u trust.Undo) bool {
		pi := wd.partitionOf(layout.NewKey(u.Topic, u.ID, u.Partition))
		return pi == nil || pi.Lanes == nil && pi.Owners.Len() > 0 || wd.lanes.Options(wd.group.Name).Force
	})
	if !wd.mode.Enabled() { // the watchdog takes no step that would store it
		wd.storeMemory()
	}
}

// UndoOf returns nil unless the split of a partition is being undone. wd may be nil.
func (wd *Watchdog) UndoOf(key layout.Key) *trust.Undo {
	if wd == nil {
		return nil
	}
	return wd.memory.UndoOf(key.ID, key.Partition)
}

// restoreOwner gives a co-partitioned set whose split was undone to its former owner.
func (wd *Watchdog) restoreOwner(cp *copartitioned) {
	u, ts := wd.UndoOf(cp.keys[0]), cp.topicSet
	if u == nil || len(cp.pieces) > 1 {
		return
	}
	if i := slices.IndexFunc(ts.members, func(mb *Member) bool { return mb.ID == u.Owner }); i >= 0 {
		cp.pieces[0].Owner = ts.members[i].Workers[0].Number
	}
}

// lostMark reports whether a lane has to be revoked because its mark is lost. The first call for a loss logs it.
func (pl *Planner) lostMark(mb *Member, pi *image.PartitionImage, r keyrange.Range) bool {
	lost, news := pl.lanes.Marks.Of(pl.group.Name, pl.group.PlaceOf(pi, r)).Lost()
	if news {
		number, _ := NumberOf(pl.group, layout.KeyOf(pi), r)
		pl.leader.Notice(event.Notice{
			Kind: event.LaneGrantedAgain, Group: pl.group.Name, Generation: pl.group.Generation, Member: mb.ID, Subject: layout.KeyOf(pi).Subject(),
			Reason: "it is not known whether the member was served lane " + strconv.Itoa(int(number)) + " up to its position, as after a daemon's crash; " +
				"uncommitted records may repeat",
		})
	}
	return lost
}

// keepsPosition reports whether a member has given up a lane with a lost mark, and has yet to get an assignment without it. An eager client
// such as kafka-python would otherwise go on where it was.
func (pl *Planner) keepsPosition(mb *Member, pi *image.PartitionImage, r keyrange.Range) bool {
	owner, at := pl.lanes.Marks.Of(pl.group.Name, pl.group.PlaceOf(pi, r)).LostBy()
	return owner == mb.ID && !mb.Cooperative && mb.SyncedAt < at
}
