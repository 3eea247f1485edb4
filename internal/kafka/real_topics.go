package kafka

import "slices"

// RealTopics returns a new sorted list without repeats, in which each view is replaced by its topic. It never blocks.
func (d *Directory) RealTopics(names []string) []string {
	topics := slices.Clone(names)
	for i, name := range topics {
		if v := d.Views().Named(name); v != nil {
			topics[i] = v.Topic
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
