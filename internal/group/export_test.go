package group

const RepeatedItems = repeatedItems

func (m *Machine) Config() *Config { return &m.leader.Config }

// Sweep looks at all groups for expired offsets.
func (m *Machine) Sweep() {
	for m.expireOffsets(); len(m.sweeps) > 0; {
		m.expireOffsets()
	}
}
