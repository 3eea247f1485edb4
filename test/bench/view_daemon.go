package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	defaultCache  = 256 << 20 // --view-cache-bytes
	smallestCache = 16 << 20
	// progressTimeout ends a measurement that no longer advances.
	progressTimeout = 2 * time.Minute
)

// viewDaemon is a new daemon, with an empty cache.
type viewDaemon struct {
	*lab.Daemon
	server *lab.Server
}

func (e *env) viewDaemon(ctx context.Context, args ...string) (*viewDaemon, error) {
	s, err := e.server(args...)
	if err != nil {
		return nil, err
	}
	d, err := s.Start(ctx)
	if err != nil {
		return nil, err
	}
	return &viewDaemon{d, s}, nil
}

func (d *viewDaemon) close() {
	d.Kill()
	d.server.Close()
}

func cacheFlag(bytes int) string { return fmt.Sprintf("--view-cache-bytes=%d", bytes) }

// createView creates a view of a topic, and returns it with a share for each bucket: that bucket of every real partition.
func (d *viewDaemon) createView(ctx context.Context, t *filledTopic, factor int) (workload, error) {
	b := workload{topic: fmt.Sprintf("%s.x%d", t.name, factor), shares: make([]share, factor)}
	if _, err := d.command(ctx, "views", "create", b.topic, "--of", t.name, "--factor", fmt.Sprint(factor)); err != nil {
		return b, err
	}
	v, err := view.ParseLayout(fmt.Sprintf("%dx%d", t.partitions, factor))
	if err != nil {
		return b, err
	}
	for i := range b.shares {
		for p := range t.partitions {
			b.shares[i].partitions = append(b.shares[i].partitions, v.Virtual(int32(p), int32(i)))
		}
	}
	var key []byte
	for offset := range t.perPartition {
		key = appendKey(key[:0], offset)
		b.shares[v.Bucket(v.PartitionFor(0, key, int64(offset))).Index].records += t.partitions
	}
	return b, nil
}

// usage is what a daemon has used.
type usage struct {
	read, served, allocated float64 // bytes: from Kafka for views, to their consumers, of the heap
	cpu, took               time.Duration
}

func (d *viewDaemon) usage(ctx context.Context) (u usage, err error) {
	var errs [4]error
	u.read, errs[0] = d.server.Metric(ctx, "coordinatord_view_read_bytes_total")
	u.served, errs[1] = d.server.Metric(ctx, "coordinatord_view_served_bytes_total")
	u.allocated, errs[2] = d.server.Metric(ctx, "go_memstats_alloc_bytes_total")
	u.cpu, errs[3] = d.CPU()
	return u, errors.Join(errs[:]...)
}

// measure returns what the daemon uses while f runs.
func (d *viewDaemon) measure(ctx context.Context, f func() error) (usage, error) {
	before, err := d.usage(ctx)
	if err != nil {
		return usage{}, err
	}
	begin := time.Now()
	if err := f(); err != nil {
		return usage{}, err
	}
	took := time.Since(begin)
	u, err := d.usage(ctx)
	return usage{u.read - before.read, u.served - before.served, u.allocated - before.allocated, u.cpu - before.cpu, took}, err
}

// peakResident returns the highest resident memory so far, in bytes.
func (d *viewDaemon) peakResident() (float64, error) {
	kb, err := procNumber(d.Pid(), "status", "VmHWM:")
	return kb * 1024, err
}

// procNumber returns the number after a label in a file of /proc/pid.
func procNumber(pid int, file, label string) (n float64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(b), label)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("cannot read %s of /proc/%d/%s: %w", label, pid, file, err)
	}
	return n, nil
}

// pass is one reading of a whole topic through a new daemon.
type pass struct {
	shape  topicShape
	factor int      // 0: the topic itself is read
	args   []string // of the daemon
	// read consumes the backlog; nil: each share by its own consumer, at full speed.
	read func(ctx context.Context, addr string, b workload) error
	// group has a consumer group read instead, from the moment when it has settled.
	group bool
	// then follows the reading. It may be nil.
	then func(passResult) error
}

type passResult struct {
	usage
	topic *filledTopic
	peak  float64 // resident bytes
}

func (r passResult) timesRead() float64 { return r.read / r.topic.stored }
func (r passResult) timesSent() float64 { return r.served / r.topic.stored }
func (r passResult) cpuPerGB() float64  { return r.cpu.Seconds() / r.topic.gigabytes() }
func (r passResult) rate() float64      { return float64(r.topic.records()) / r.took.Seconds() }

func (e *env) runPass(ctx context.Context, p pass) (r passResult, err error) {
	if r.topic, err = e.filled(ctx, p.shape); err != nil {
		return r, err
	}
	d, err := e.viewDaemon(ctx, p.args...)
	if err != nil {
		return r, err
	}
	defer d.close()
	b := workloadOf(r.topic)
	if p.factor > 0 {
		if b, err = d.createView(ctx, r.topic, p.factor); err != nil {
			return r, err
		}
	}
	if p.read == nil {
		p.read = readAtFullSpeed
	}
	if p.group {
		r.usage, err = d.measureFastGroup(ctx, e.bin, b, p.shape.partitions < viewFactor)
	} else {
		r.usage, err = d.measure(ctx, func() error { return p.read(ctx, d.Bootstrap, b) })
	}
	if err != nil {
		return r, err
	}
	r.peak, err = d.peakResident()
	e.say("%s, %v %v: read %.2f x, sent %.2f x, %.2f CPU s/GB, peak %.0f MiB, %v",
		b.topic, p.shape, p.args, r.timesRead(), r.timesSent(), r.cpuPerGB(), r.peak/(1<<20), r.took.Round(time.Millisecond))
	if err == nil && p.then != nil {
		err = p.then(r)
	}
	return r, err
}
