package scale

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/view"
)

// Virtual returns the virtual partitions of real ones at a factor, each once. A partition that the input does not have has none.
func (in *Input) Virtual(partitions []int32, factor int32) (virtual []int32) {
	for _, partition := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		for bucket := int32(0); bucket < factor && partition >= 0 && partition < in.Partitions; bucket++ {
			virtual = append(virtual, partition+bucket*in.Partitions)
		}
	}
	return virtual
}

// View returns the view that the application, which may be nil, reads in place of a topic; nil if it reads the topic. The view has the
// topic's name and id.
func (a *App) View(topic string) *view.View {
	in := a.Input(topic)
	if in == nil || !a.Scaled() {
		return nil
	}
	return &view.View{Name: in.Topic, ID: in.ID, Topic: in.Topic, TopicID: in.ID, Partitions: in.Partitions, Factor: a.Factor}
}
