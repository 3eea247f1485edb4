package coordinator

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// ViewFetch is a client's fetch of a virtual partition below the log start.
type ViewFetch struct {
	ClientID  string
	View      string
	Partition int32
	Offset    int64
	LogStart  int64
}

// GroupInLog reports whether the group that has sent a fetch has reached the log in another virtual partition of the same real partition.
// A fetch names no group, so any that may have sent it counts. It is safe for concurrent use, also on a follower, and its cost grows with
// the number of groups.
func (a *Advancer) GroupInLog(f ViewFetch) (inLog bool) {
	views := a.views()
	a.Read(func(st *image.State) {
		inLog = slices.ContainsFunc(st.Groups(), func(im *image.Group) bool {
			v, offsets := offsetsOfView(views, im, f.View)
			return offsets != nil && v.Has(f.Partition) && f.mayBeOf(im, offsetIn(offsets, f.Partition)) && f.hasSiblingInLog(v, offsets)
		})
	})
	return inLog
}

// mayBeOf reports whether a group with an offset may have sent the fetch. A consumer below its own commit has sought there, and gets the
// error from Kafka too. That also tells apart the groups that share a client id, if only one of them is behind.
func (f ViewFetch) mayBeOf(im *image.Group, own viewOffset) bool {
	if f.Offset < own.commit().Offset {
		return false
	}
	// The image may have the client id of a static member's predecessor.
	if slices.ContainsFunc(im.Members, func(m image.MemberImage) bool { return m.Client.ID == f.ClientID || m.InstanceID != nil }) {
		return true
	}
	// A consumer that assigns partitions itself is known only by its offset: one that it has committed or was told, or the next.
	lowest := own.stored.Offset
	if own.advance != nil {
		lowest = own.advance.Origin.Offset - 1
	}
	return own.stored.Offset >= 0 && lowest <= f.Offset && f.Offset <= own.stored.Offset+1
}

// hasSiblingInLog goes by the clients' commits. The daemon also advances the quiet partitions of a group that has stopped, whose one
// offset on Kafka would be out of range.
func (f ViewFetch) hasSiblingInLog(v *view.View, offsets *image.Offsets) bool {
	partition := v.Real(f.Partition)
	for bucket := range v.RuleOf(partition).Factor {
		other := v.Virtual(partition, bucket)
		// Some clients commit the offset of their last processed record.
		if commit := offsetIn(offsets, other).commit().Offset; other != f.Partition && commit >= 0 && commit+1 >= f.LogStart {
			return true
		}
	}
	return false
}
