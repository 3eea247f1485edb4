package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	// levelAfter is the shortest run whose second quarter lies beyond the warm-up.
	levelAfter = 40 * time.Minute
	// maxGrowth leaves room for the random number of members. A steady leak from zero gives 7/3.
	maxGrowth = 1.5
)

// A usage is the samples of one resource, of all daemons, in each quarter of the run.
type usage struct {
	name     string
	read     func(context.Context, *lab.Node) (float64, error)
	quarters [4][]float64
}

func (u *usage) median(quarter int) float64 {
	samples := slices.Sorted(slices.Values(u.quarters[quarter]))
	if len(samples) == 0 {
		return 0
	}
	return samples[len(samples)/2]
}

func (u *usage) grows() bool { return u.median(3) > maxGrowth*u.median(1) }

// watchUsage samples the daemons until the steps end, and then reports.
func (r *run) watchUsage(ctx context.Context, length time.Duration) {
	usages := []*usage{
		{name: "resident MB", read: metric("process_resident_memory_bytes", 1e6)},
		{name: "goroutines", read: metric("go_goroutines", 1)},
		{name: "descriptors", read: metric("process_open_fds", 1)},
		{name: "data directory MB", read: directoryMB},
	}
	for began := time.Now(); await.Sleep(ctx, 10*interval); {
		quarter := min(3, 4*time.Since(began)/length)
		for _, n := range r.Daemons.Nodes {
			for _, u := range usages {
				if value, err := u.read(ctx, n); err == nil { // The node may be down.
					u.quarters[quarter] = append(u.quarters[quarter], value)
				}
			}
		}
	}
	r.reportUsage(usages, length >= levelAfter)
}

func (r *run) reportUsage(usages []*usage, judged bool) {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nMEDIAN OF A DAEMON\tQUARTER 1\t2\t3\t4")
	for _, u := range usages {
		fmt.Fprintf(table, "%s\t%.0f\t%.0f\t%.0f\t%.0f\n", u.name, u.median(0), u.median(1), u.median(2), u.median(3))
		switch {
		case !judged:
		case len(u.quarters[3]) == 0:
			r.T.Errorf("%s: no sample in the last quarter", u.name)
		case u.grows():
			r.T.Errorf("%s: grown from %.0f in the second quarter to %.0f in the last", u.name, u.median(1), u.median(3))
		}
	}
	table.Flush()
	r.T.Log(text.String())
}

func metric(name string, unit float64) func(context.Context, *lab.Node) (float64, error) {
	return func(ctx context.Context, n *lab.Node) (float64, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*interval) // The node may be frozen.
		defer cancel()
		value, err := n.Metric(ctx, name)
		return value / unit, err
	}
}

func directoryMB(_ context.Context, n *lab.Node) (float64, error) {
	var bytes int64
	err := filepath.WalkDir(n.Dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil {
			bytes += info.Size()
		}
		if errors.Is(err, fs.ErrNotExist) { // a segment or a snapshot has just been removed
			return nil
		}
		return err
	})
	return float64(bytes) / 1e6, err
}
