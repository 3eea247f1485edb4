package migrate

import (
	"context"
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/coalesce"
)

const (
	// batchesInFlight is the bound for each queue. With two, a read does not wait for a single other one.
	batchesInFlight = 2
	// batchTimeout outlasts the readers: a cancelled request closes the connection that the next batches need.
	batchTimeout = 15 * time.Second
)

// stage is one part of a read. It fills in the entries of the named groups.
type stage func(ctx context.Context, names []string, groups map[string]*Group)

// queueKey names the stages that can stand in for each other.
type queueKey struct {
	broker int32 // noBroker: the lookup of coordinators
	stable bool
	proves bool
}

// queues merges the stages of concurrent reads. The zero value is ready.
type queues struct {
	directory *kafka.Directory // extends batchTimeout for slow brokers; may be nil
	merged    coalesce.Queues[queueKey, map[string]*Group]
}

// run runs a stage, together with others of its key. A nil receiver runs it alone.
func (qs *queues) run(ctx context.Context, key queueKey, run stage, names []string, groups map[string]*Group) {
	if qs == nil {
		run(ctx, names, groups)
		return
	}
	batch := func(names []string) (map[string]*Group, error) { return detached(qs.directory, run, names), nil }
	read, err := qs.merged.Join(key, coalesce.Limits{InFlight: batchesInFlight}, batch, names...).Wait(ctx)
	if err != nil {
		failAll(names, groups, err)
		return
	}
	for _, name := range names {
		*groups[name] = *read[name]
		groups[name].Offsets = maps.Clone(groups[name].Offsets)
	}
}

// detached runs the stage with a context and entries of its own. The entries hold the errors. directory may be nil.
func detached(directory *kafka.Directory, run stage, names []string) map[string]*Group {
	timeout := batchTimeout
	if directory != nil {
		timeout += phasePatience * directory.Patience(0)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	groups := make(map[string]*Group, len(names))
	for _, name := range names {
		groups[name] = unread()
	}
	run(ctx, names, groups)
	return groups
}
