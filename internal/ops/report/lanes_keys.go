package report

import (
	"context"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
)

// GroupTopics returns the topics that a group's members read, here or on Kafka, or else those of its offsets, and those offsets. There is
// none after an error.
func (rep *Reporter) GroupTopics(ctx context.Context, group string) ([]string, []event.FetchedTopic) {
	d, _, ok, _ := rep.describeAtHome(ctx, group)
	if !ok {
		return nil, nil
	}
	offsets := d.Offsets
	d.Offsets = nil
	if assigned := topicsOf(&d); len(assigned) > 0 {
		return assigned, offsets
	}
	d.Offsets = offsets
	return topicsOf(&d), offsets
}

// checkKeys samples a group's topics by the order that it is to have. It forecasts the finding of a group that has not needed lanes yet; one
// that is split or has workers is left to the state machine, which may exempt it.
func (rep *Reporter) checkKeys(ctx context.Context, group string) (facts laneservice.KeyFacts, findings []lane.Finding) {
	var options lane.Options
	var shared bool
	rep.node.Loop().ReadImage(func(st *image.State) {
		im := st.Group(group)
		options = st.LaneSwitch(group).Options
		shared = im.SplitPartitions() != nil ||
			im != nil && im.Ranges != nil && slices.ContainsFunc(im.Ranges.Members, func(mb image.RangeMember) bool { return !mb.Plain })
	})
	facts = rep.parts.Lanes.InspectKeys(ctx, group, options.Order())
	if options.OrderBy == "" && !shared {
		for _, topic := range facts.Chosen {
			findings = append(findings, lane.ChosenPartitions(topic))
		}
	}
	return facts, findings
}
