package image

// EachRevoking visits the topics of the ranges that members of a range group have yet to give up. member is an index in Members.
func (im *Group) EachRevoking(visit func(member int, topic string)) {
	for i := 0; im.IsRange() && i < len(im.Ranges.Partitions); i++ {
		p := im.Ranges.Partitions[i]
		for _, d := range p.Drains {
			if holder, held := im.Ranges.Holders[d.Worker]; held {
				visit(int(holder.Member), p.Topic)
			}
		}
	}
}

// HoldAlike reports whether two groups have members with a client id and one host that hold the same partition or lane.
func (st *State) HoldAlike(a, b *Group, clientID string) (alike bool) {
	type place struct {
		client Client
		topic  string
		number int32
	}
	held := make(map[place]bool)
	st.EachHeld(a, func(member int, topic string, _, number int32) {
		if c := a.Members[member].Client; c.ID == clientID {
			held[place{c, topic, number}] = true
		}
	})
	if len(held) > 0 {
		st.EachHeld(b, func(member int, topic string, _, number int32) {
			alike = alike || held[place{b.Members[member].Client, topic, number}]
		})
	}
	return alike
}
