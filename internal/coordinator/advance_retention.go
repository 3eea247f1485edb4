package coordinator

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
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

// likelihood is how well a group fits a fetch, which names none.
type likelihood uint8

const (
	excluded likelihood = iota
	// possible: nothing speaks against the group, but the client id or the offset is not known.
	possible
	// likely: the fetch resumes at the group's offset, or is beyond it and has a member's client id. Neither outranks the other, since
	// the positions of all readers of a virtual partition follow the same records.
	likely
	// evident: the fetch resumes at the group's offset, and has a member's client id.
	evident
)

// GroupInLog reports whether the group that has sent a fetch has reached the log in another virtual partition of the same real partition.
// Any of the groups that fit the fetch best counts. It is safe for concurrent use, also on a follower, and its cost grows with the number
// of groups.
func (a *Advancer) GroupInLog(f ViewFetch) (inLog bool) {
	views := a.views()
	a.Read(func(st *image.State) {
		best := possible
		for _, im := range st.Groups() {
			v, offsets := offsetsOfView(views, im, f.View)
			if offsets == nil || !v.Has(f.Partition) {
				continue
			}
			switch fit := f.likelihoodOf(st, im, offsetIn(offsets, f.Partition)); {
			case fit == likely && len(im.Members) == 0 && f.hasSiblingInLog(v, offsets):
				// It has no client id that could make it evident, so no other group may outrank it.
				inLog = true
				return
			case fit > best:
				best, inLog = fit, f.hasSiblingInLog(v, offsets)
			case fit == best:
				inLog = inLog || f.hasSiblingInLog(v, offsets)
			}
		}
	})
	return inLog
}

// likelihoodOf judges a group with its offset of the fetched partition.
func (f ViewFetch) likelihoodOf(st *image.State, im *image.Group, own viewOffset) likelihood {
	// A consumer below its group's commit or start has sought there, and gets the error from Kafka too.
	lowest := own.stored.Offset
	if own.advance != nil {
		lowest = max(own.commit().Offset, own.advance.Origin.Offset-1)
	}
	named := slices.ContainsFunc(im.Members, func(m image.MemberImage) bool { return m.Client.ID == f.ClientID })
	if f.Offset < lowest {
		// A start that retention had passed by the group's first commit was stored as the log start.
		if a := own.advance; named && a != nil && a.Begun() && a.Origin.Offset <= f.LogStart {
			return possible
		}
		return excluded
	}
	stored := own.stored.Offset >= 0
	resumes := stored && f.Offset <= own.stored.Offset+1 // at an offset that it has committed or was told, or the next
	switch {
	case resumes && named:
		return evident
	case resumes, stored && named:
		return likely
	case named, f.isOfStaticMember(st, im):
		return possible
	case len(im.Members) == 0 && own.commit().Offset >= 0: // a consumer that assigns itself this partition may be beyond its commit
		return possible
	}
	return excluded
}

// isOfStaticMember reports whether a static member holds the fetched partition. The image may have the client id of its predecessor.
func (f ViewFetch) isOfStaticMember(st *image.State, im *image.Group) (held bool) {
	st.EachHeld(im, func(member int, topic string, partition, _ int32) {
		held = held || topic == f.View && partition == f.Partition && im.Members[member].InstanceID != nil
	})
	return held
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
