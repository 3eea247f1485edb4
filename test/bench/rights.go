package main

import (
	"context"
	"fmt"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// withAuthorizer has the properties of a broker that checks each request, and allows all.
var withAuthorizer = map[string]string{
	"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users":           "User:ANONYMOUS",
}

// rights compares commits of clients whose rights are asked for with those of clients that may do everything, beside a Kafka of its own,
// which has an authorizer.
func rights(ctx context.Context, e *env) error {
	done, err := e.another(ctx, realkafka.Options{Heap: "512m", Properties: withAuthorizer})
	if err != nil {
		return err
	}
	defer done()
	if err := e.topic(ctx, "guarded", commitPartitions); err != nil {
		return err
	}
	modes := []string{"off", "kafka"}
	addrs := map[string]string{}
	for _, mode := range modes {
		d, err := e.daemon(ctx, "--group-authorization", mode, "--mirror-offsets") // by default only one side would mirror
		if err != nil {
			return err
		}
		defer d.Kill()
		addrs[mode] = d.Bootstrap
	}
	rates := map[string]spread{}
	for round := range e.rounds(7) + 1 {
		for _, mode := range turns(modes, round) {
			if err := e.flushDisk(ctx); err != nil {
				return err
			}
			sources := load.Commits("rights-"+mode, "guarded", commitConns, commitGroups, commitPartitions)
			res, err := load.Closed(ctx, addrs[mode], sources, 16, e.seconds(4))
			if err != nil {
				return fmt.Errorf("--group-authorization %s: %w", mode, err)
			}
			e.say("commits with --group-authorization %s: %.0f/s", mode, res.PerSecond())
			if round > 0 {
				rates[mode] = append(rates[mode], res.PerSecond())
			}
		}
	}
	ratio := rates["kafka"].over(rates["off"])
	e.table.add(row{
		"OffsetCommit/s with rights asked for, and without", fmt.Sprintf("%.0f", rates["kafka"].median()), fmt.Sprintf("%.0f", rates["off"].median()),
		ratio.String(), ">= 0.95 x", verdictIf(ratio.median() >= 0.95),
	})
	return nil
}
