package suite

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/estimate"
)

// estimateTolerance is how far a predicted speed-up may lie from the measured one, as a part of that.
const estimateTolerance = 0.15

// predict returns how many times as fast as the plain consumers the workers should be, by coordinatord estimate at Kafka itself.
func (r *carriersRun) predict(ctx context.Context, bin, brokers string) (float64, error) {
	cmd := exec.CommandContext(ctx, bin, "estimate", "--topic", carriersTopic, "--kafka-brokers", brokers, "--output", "json",
		"--consumers", fmt.Sprintf("%d,%d", carriersProcesses, carriersProcesses*carriersWorkers))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("coordinatord estimate: %w: %s", err, &stderr)
	}
	var report estimate.Report
	if err := json.Unmarshal(out, &report); err != nil {
		return 0, fmt.Errorf("coordinatord estimate: %w", err)
	}
	if len(report.SpeedUps) != 2 || report.Keys != carriersTotal || report.HeaviestKeys[0].Text != r.busiest[0] {
		return 0, fmt.Errorf("coordinatord estimate does not report two groups and %d keys, with %s first: %s", carriersTotal, r.busiest[0], out)
	}
	plain, workers := report.SpeedUps[0].Plain, report.SpeedUps[1].Workers
	r.say("estimate has read %d records: plain consumers are %.2f times as fast as one, workers %.2f times", report.SampledRecords, plain, workers)
	return workers / plain, nil
}

func (r *carriersRun) checkPrediction(predicted, measured float64, pause time.Duration) error {
	off := predicted/measured - 1
	r.say("estimate predicted a speed-up of %.2f, %+.1f %% from the %.2f measured without a pause of %.1f s", predicted, 100*off, measured, pause.Seconds())
	if math.Abs(off) > estimateTolerance {
		return fmt.Errorf("the predicted speed-up of %.2f is more than %.0f %% from the measured %.2f", predicted, 100*estimateTolerance, measured)
	}
	return nil
}
