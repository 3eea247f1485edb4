package image

// FirstCommitters returns identities of which one may commit a partition; none if it has a commit by now. im may be nil.
func (im *Group) FirstCommitters(p Position) (senders []Guard) {
	if im != nil {
		if _, committed := im.Committed(p.Topic, p.ID, p.Partition); committed {
			return nil
		}
	}
	switch {
	case im == nil || len(im.Members) == 0:
		return []Guard{{Generation: -1, Simple: true}}
	case im.IsConsumer():
		id := im.Members[0].MemberID
		return []Guard{{MemberID: id, Generation: im.Consumer(id).Epoch}}
	case !im.IsRange():
		return []Guard{{Generation: im.Generation}}
	}
	for i, m := range im.Ranges.Members { // only the owner's counts
		if m.Plain {
			senders = append(senders, Guard{MemberID: im.Members[i].MemberID, Generation: m.Generation})
		}
	}
	return senders
}
