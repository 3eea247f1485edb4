package main

import (
	"context"
	"fmt"
)

// fastCodecs compares the daemon's processor time for a view of a zstd topic with that for an lz4 topic. Both have the same text, with
// numbers all over it.
func fastCodecs(ctx context.Context, e *env) error {
	const goal = 1.7
	viewOf := func(codec, sent string) pass {
		shape := smallTopic(codec, 3)
		shape.megabytes, shape.numbers = 400, true
		return pass{shape: shape, factor: viewFactor, args: []string{"--view-compression=" + sent}}
	}
	passes := []pass{viewOf("lz4", "producer"), viewOf("zstd", "lz4"), viewOf("zstd", "producer")}
	costs := make([]spread, len(passes))
	for round := range e.rounds(3) {
		for turn := range passes {
			i := (round + turn) % len(passes)
			r, err := e.runPass(ctx, passes[i])
			if err != nil {
				return err
			}
			costs[i] = append(costs[i], r.cpuPerGB())
		}
	}
	against := func(what string, cost spread) row {
		return row{
			what: what, ours: fmt.Sprintf("%.2f", cost.median()), theirs: fmt.Sprintf("%.2f (lz4 topic)", costs[0].median()), ratio: cost.over(costs[0]).String(),
		}
	}
	asLZ4 := against("view of a zstd topic, sent as lz4: the daemon's processor seconds for each GB", costs[1])
	asLZ4.target, asLZ4.holds = fmt.Sprintf("<= %v x", goal), goalIf(costs[1].over(costs[0]).median() <= goal)
	e.table.add(asLZ4)
	e.table.add(against("… sent as zstd", costs[2]))
	return nil
}
