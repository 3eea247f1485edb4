package watch

import (
	"context"
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// How long the result of a check of READ holds. An operator who has just added the ACL waits for the second.
const (
	allowedFor = time.Minute
	deniedFor  = 2 * time.Second
)

// access says whether the daemon's user may read a topic. The lock of the watch guards it.
type access struct {
	code     int16         // of the last check that has decided; before that, of the last one
	expires  time.Time     // zero: no check has decided
	checking chan struct{} // closed at the end of the check in flight; nil: there is none
}

// Readable returns 0 if the daemon's user may read a log, TOPIC_AUTHORIZATION_FAILED if not, and another code if Kafka has not told.
// The partitions of a topic share one check. While it is renewed, all callers but the first get the former result.
func (w *Watch) Readable(ctx context.Context, log fetch.Log) (code int16) {
	a, checking := w.checkAccess(w.entry(log).log)
	if checking != nil {
		select {
		case <-checking:
		case <-ctx.Done():
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return a.code
}

// checkAccess starts a check if one is due, and returns the channel that the caller has to wait for, if any.
func (w *Watch) checkAccess(log fetch.Log) (a *access, checking <-chan struct{}) {
	topic, now := fetch.Log{Topic: log.Topic, TopicID: log.TopicID}, time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	a = w.access[topic]
	if a == nil {
		maps.DeleteFunc(w.access, func(_ fetch.Log, a *access) bool { return a.checking == nil && now.Sub(a.expires) >= keptFor })
		a = &access{code: codeNotLeader}
		w.access[topic] = a
	}
	if now.Before(a.expires) || a.checking != nil && !a.expires.IsZero() || w.ctx.Err() != nil {
		return a, nil
	}
	if a.checking == nil {
		a.checking = make(chan struct{})
		w.running.Go(func() { w.runCheck(a, log) })
	}
	return a, a.checking
}

// runCheck fetches at the end of a log, since only Fetch needs READ.
func (w *Watch) runCheck(a *access, log fetch.Log) {
	b := w.Bounds(w.ctx, log, Need{})
	code := b.Code
	if code == 0 {
		code = w.kafka.CheckRead(w.ctx, log, b.High)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case code == 0:
		a.code, a.expires = code, time.Now().Add(allowedFor)
	case code == codeTopicDenied:
		a.code, a.expires = code, time.Now().Add(deniedFor)
	case a.expires.IsZero():
		a.code = code
	}
	close(a.checking)
	a.checking = nil
}
