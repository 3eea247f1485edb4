package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// Kafka is warm after warmWindows windows in a row in which its rate has not risen and its JIT compilers were nearly idle. The rate alone
// is not enough: it is level while the compilers take a core.
const (
	warmWindowSeconds = 10
	warmWindows       = 3
	maxWarmWindows    = 40
	warmRise          = 1.03 // over the best earlier window
	warmCompilerShare = 0.03 // of the brokers' processor time
)

// warm loads each side once. The first is Kafka, which is loaded until it is warm.
func (c commitLoad) warm(ctx context.Context, sides []side, kafka *realkafka.Cluster) error {
	if err := c.warmKafka(ctx, sides[0], kafka); err != nil {
		return err
	}
	for _, s := range sides[1:] {
		if _, err := c.run(ctx, s, load.Shape{InFlight: 16}, c.seconds(2)); err != nil {
			return err
		}
	}
	return nil
}

func (c commitLoad) warmKafka(ctx context.Context, s side, kafka *realkafka.Cluster) error {
	var rates []string
	var best float64
	level := 0
	for level < warmWindows && len(rates) < c.rounds(maxWarmWindows) {
		allBefore, compilersBefore := processorTicks(kafka)
		res, err := c.run(ctx, s, load.Shape{InFlight: 16}, c.seconds(warmWindowSeconds))
		if err != nil {
			return err
		}
		all, compilers := processorTicks(kafka)
		rate, share := res.PerSecond(), (compilers-compilersBefore)/(all-allBefore)
		c.say("warming Kafka: %.0f commits/s, %.0f for each of its processor seconds, %.0f %% of those in its compilers",
			rate, rate*c.seconds(warmWindowSeconds).Seconds()*100/(all-allBefore), 100*share)
		if level++; rate > warmRise*best || share > warmCompilerShare {
			level = 0
		}
		best, rates = max(best, rate), append(rates, fmt.Sprintf("%.0f", rate))
	}
	verdict := "warm"
	if level < warmWindows {
		verdict = "NOT YET WARM"
	}
	c.table.note("Kafka's commits/s in each %d s of its warm-up, %d brokers: %s; %s.", warmWindowSeconds, len(kafka.Brokers()), strings.Join(rates, " "), verdict)
	return nil
}

// processorTicks returns the processor time of the brokers and of their compiler threads, in hundredths of a second.
func processorTicks(kafka *realkafka.Cluster) (all, compilers float64) {
	for _, b := range kafka.Brokers() {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", b.Pid())) // the pattern is valid
		for _, path := range threads {
			stat, _ := os.ReadFile(path) // empty if the thread has ended
			name, rest, _ := strings.Cut(string(stat), ") ")
			var user, system float64
			if f := strings.Fields(rest); len(f) > 12 {
				_, _ = fmt.Sscan(f[11]+" "+f[12], &user, &system)
			}
			all += user + system
			if strings.Contains(name, "Compiler") {
				compilers += user + system
			}
		}
	}
	return all, compilers
}
