package image

// FirstCommitters returns identities of which one may commit a partition; none if it has a commit by now. im may be nil.
func (im *Group) FirstCommitters(p Position) (senders []Precondition) {
	if im != nil {
		if _, committed := im.Committed(p.Topic, p.ID, p.Partition); committed {
			return nil
		}
	}
	switch {
	case im == nil || len(im.Members) == 0:
		return []Precondition{{Generation: -1, Simple: true}}
	case im.IsConsumer():
		id := im.Members[0].MemberID
		return []Precondition{{MemberID: id, Generation: im.Consumer(id).Epoch}}
	case im.IsStreams():
		return []Precondition{{MemberID: im.Members[0].MemberID, Generation: im.Streams.Members[0].Epoch}}
	case !im.IsRange():
		return []Precondition{{Generation: im.Generation}}
	}
	for i, m := range im.Ranges.Members { // only the owner's counts
		if m.Plain {
			senders = append(senders, Precondition{MemberID: im.Members[i].MemberID, Generation: m.Generation})
		}
	}
	return senders
}
