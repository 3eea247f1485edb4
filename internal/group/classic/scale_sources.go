package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// With one partition, a source's producers need not write the key bytes of the application's serde. Dividing it would then part its records
// from those of an internal topic that it is joined with. Subscriptions show no joins, only that a release adds both kinds of topic.

// newSources returns the sources of one partition that a release may join with a new internal topic, or with a kept input. The first list
// keeps its task. For the second an operator must decide: kept, such a source could not be joined with a divided input, and the group leader
// would fail.
func (g *Group) newSources(app *scale.App) (kept, undecided []string) {
	if !app.Scaled() {
		return nil, nil
	}
	var single, missing []string
	for _, name := range g.subscribedTopics() {
		switch t := g.Leader.Durable.Topic(name); {
		case app.Input(name) != nil:
		case !scale.IsRepartitionTopic(app.Name, name):
			if t.Exists() && t.Partitions == 1 {
				single = append(single, name)
			}
		case !t.Exists():
			missing = append(missing, name)
		}
	}
	switch {
	case (len(missing) > 0 || app.KeepsSizeOne()) && !app.DividesSizeOne():
		return single, nil
	case slices.ContainsFunc(missing, fkjoin.IsRepartitionTopic):
		return nil, single
	}
	return nil, nil
}

// describeSources adds the new sources that are kept or undecided, and returns the inputs that the record may list by itself.
func (g *Group) describeSources(s *scale.Group) []string {
	app := g.Leader.Durable.App(g.Name)
	kept, undecided := g.newSources(app)
	s.NewSources = make(map[string]scale.Input)
	for _, name := range kept {
		s.NewSources[name] = scale.Input{Kept: 1}
	}
	if len(undecided) > 0 {
		s.Withheld = app.Undecided(undecided)
	}
	return slices.DeleteFunc(g.scaledInputs(app), func(name string) bool { return slices.Contains(undecided, name) })
}
