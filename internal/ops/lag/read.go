package lag

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

const (
	readBytes = 128 << 10 // of one read; the first batch comes whole
	// readTimeout is how long a measurement begins reads, and waits for those of fast brokers. The next measurement goes on from their results.
	readTimeout = 2 * time.Second
	// Reads are sent in waves, since each result decides where to read next.
	waveReads       = 16
	minWaveLogReads = 4
	// lateAge is how long a group must have stood before an offset for its log to be read before those of groups that keep up.
	lateAge = 15 * time.Second
	// After a read that Kafka has denied, or a batch that cannot be decoded. Brokers log every denial.
	longBackoff  = time.Minute
	shortBackoff = time.Second
)

// A budget refills at these rates, up to the bursts.
const (
	readsPerSecond = 10
	bytesPerSecond = 1 << 20
	burstReads     = 96
	burstBytes     = 32 << 20
)

// budget is a token bucket of reads and bytes. The zero value is full.
type budget struct {
	reads, bytes float64 // spent, and not refilled yet
	refilled     time.Time
}

// available returns how many reads may be sent.
func (b *budget) available(now time.Time) int {
	if elapsed := now.Sub(b.refilled).Seconds(); elapsed > 0 {
		b.reads = max(0, b.reads-elapsed*readsPerSecond)
		b.bytes = max(0, b.bytes-elapsed*bytesPerSecond)
		b.refilled = now
	}
	return int(min(burstReads-b.reads, (burstBytes-b.bytes)/readBytes))
}

// logRead is one read of a wave.
type logRead struct {
	*logWork
	offset   int64
	cancel   context.CancelFunc
	done     chan struct{}
	response cache.FetchResponse // once done is closed
}

// read counts the parts of all logs, and reads samples until the results are good enough, or the time or the budget is spent.
func (s *measurement) read(ctx context.Context, logs []*logWork) {
	for _, w := range logs {
		s.count(w)
	}
	ctx, cancel := context.WithTimeout(ctx, s.Directory.Patience(readTimeout))
	defer cancel()
	var batches split.Splitter
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < readTimeout; {
		logs = slices.DeleteFunc(logs, func(w *logWork) bool { return len(w.wanted) == 0 })
		wave := s.nextWave(logs)
		if len(wave) == 0 {
			return
		}
		for i := range wave { // all at once, so that the source can batch them
			s.begin(ctx, &wave[i])
		}
		for i := range wave {
			r := &wave[i]
			if r.await(ctx) {
				s.store(r, decode(&batches, &r.response, r.offset, r.headerRules, s.now))
			} else {
				s.leave(r)
			}
			if i == len(wave)-1 || wave[i+1].logWork != r.logWork {
				s.count(r.logWork)
			}
		}
	}
}

// begin sends a read that may outlast ctx.
func (s *measurement) begin(ctx context.Context, r *logRead) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.cancel, r.done = cancel, make(chan struct{})
	go func() {
		defer close(r.done)
		defer cancel()
		r.response = s.Source.Fetch(ctx, cache.FetchRequest{Log: r.Log, Offset: r.offset, Committed: true, MaxBytes: readBytes})
	}()
}

// await reports whether the response has arrived before the end of ctx.
func (r *logRead) await(ctx context.Context) bool {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// leave keeps the response of a late read for later measurements. To send it again would take as long, and the broker's connection, which
// lanes and views need too, is busy with it anyway.
func (s *measurement) leave(r *logRead) {
	count := func(n int) {
		s.lateReads += n
		r.state.lateReads += n
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lateReads >= waveReads {
		r.cancel()
	}
	count(1)
	go func() {
		<-r.done
		s.decodingLate.Lock()
		defer s.decodingLate.Unlock()
		s.store(r, decode(new(split.Splitter), &r.response, r.offset, r.headerRules, s.now))
		s.mu.Lock()
		defer s.mu.Unlock()
		count(-1)
	}()
}

// unreadable returns why the daemon does not get the records of a log, or gets them late; nil if it knows no reason.
func (m *Meter) unreadable(log fetch.Log) error {
	m.mu.Lock()
	denied := time.Now().Before(m.deniedUntil[log.Topic])
	m.mu.Unlock()
	if denied {
		return fmt.Errorf("the daemon's own user needs READ on the topic %s", log.Topic)
	}
	return m.Source.Trouble(log)
}

// count computes the lag of all groups in a log from the present samples.
func (s *measurement) count(w *logWork) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Asking for the policy may cost a request, so a log without samples does not.
	w.state.compacted = len(w.state.samples)+len(w.state.searches) > 0 && s.Source.MayCompact(w.Log)
	w.wanted = w.state.count(w.groups, w.bounds, w.clock, s.now)
}

// nextWave takes the next reads out of the budget. Logs take turns, and the reads of one log are adjacent in the result.
func (s *measurement) nextWave(logs []*logWork) (wave []logRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	room := min(waveReads, s.budget.available(now))
	if room <= 0 {
		return nil
	}
	turns := make(map[*logWork]time.Time, len(logs))
	for _, w := range logs {
		turns[w] = w.turn(s.now)
	}
	slices.SortFunc(logs, func(a, b *logWork) int { return turns[a].Compare(turns[b]) })
	for _, w := range logs {
		if len(wave) == room {
			break
		}
		if w.state.lateReads > 0 || now.Before(w.state.retryAt) || now.Before(s.deniedUntil[w.Topic]) {
			w.wanted = nil
			continue
		}
		wave = w.appendReads(wave, min(room-len(wave), max(minWaveLogReads, waveReads/len(logs))))
		w.state.lastRead = now
	}
	s.budget.reads += float64(len(wave))
	return wave
}

// turn orders the logs that wait for reads: the longest unread first, with a head start for those in which a group stands still. Offsets
// describe a group that keeps up well enough, but only a read tells a stuck group from one that rests before a transaction marker.
func (w *logWork) turn(now time.Time) time.Time {
	const headStart = 10 * time.Minute
	if first := w.wanted[0]; first.priority == priorityOldest {
		if written := w.clock.appendTime(first.offset); now.Sub(written) > lateAge {
			return w.state.lastRead.Add(-headStart)
		}
	}
	return w.state.lastRead
}

// appendReads appends the log's n most wanted reads, without those that another one is likely to cover.
func (w *logWork) appendReads(wave []logRead, n int) []logRead {
	before, reach := len(wave), w.state.offsetsPerRead()
	for _, want := range w.wanted {
		if len(wave) == before+n {
			break
		}
		if !slices.ContainsFunc(wave[before:], func(r logRead) bool { return r.offset <= want.offset && want.offset < r.offset+reach }) {
			wave = append(wave, logRead{logWork: w, offset: want.offset})
		}
	}
	return wave
}

// store adds the result of a read to its log.
func (s *measurement) store(r *logRead, fresh *sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := r.state
	now := time.Now()
	size := float64(len(r.response.Records))
	s.budget.bytes += size
	switch {
	case r.response.Code == kerr.TopicAuthorizationFailed.Code:
		s.deniedUntil[r.Topic] = now.Add(longBackoff)
	case r.response.Code != 0 || r.response.Epoch != r.epoch || r.generation != l.generation || size == 0:
		l.retryAt = now.Add(shortBackoff)
	case len(r.headerRules) != len(l.headerRules): // another measurement has added a rule meanwhile
	case fresh.next == fresh.first:
		l.retryAt = now.Add(longBackoff)
	default:
		l.bytesPerOffset = min(size, readBytes) / float64(fresh.next-fresh.first)
		for _, parts := range r.groups { // before the sample is shortened
			for _, p := range parts {
				if from := max(p.from, r.start); from < r.end {
					l.findOldest(searchKey{p.filter, from}, fresh, s.now)
				}
			}
		}
		l.store(fresh, s.sampleLimit)
	}
}
