package ranges

import (
	"strconv"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// passLogStart raises a frontier to the log start offset: the records below it are deleted and cannot be processed.
func (g *Group) passLogStart(key partKey, pi *image.PartitionImage, logStart int64) {
	low := pi.Frontier.LowWatermark()
	if low.Offset >= logStart {
		return
	}
	ch := changeOf(image.ChangeRaise, key, keyrange.Whole(), 0, 0)
	ch.Position = keyrange.Position{Offset: logStart, LeaderEpoch: keyrange.NoLeaderEpoch}
	g.logChanges = append(g.logChanges, ch)
	g.Notice(event.Notice{
		Kind: event.RecordsGone, Group: g.Name, Generation: g.Generation, Count: int(min(logStart-low.Offset, 1<<31-1)),
		Reason: partText(key) + ": offsets " + strconv.FormatInt(low.Offset, 10) + " to " + strconv.FormatInt(logStart, 10) +
			" were removed from the log before all of them were processed",
	})
}
