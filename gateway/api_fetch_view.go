package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka/feed"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
	"github.com/coordinatord/coordinatord/wire"
)

// mixedWait is how long a broker may hold a fetch that names both topics and views. The daemon cannot wait for the broker and
// the feeds at once, so it polls them in turns.
const mixedWait = 50 * time.Millisecond

// viewFetch answers a Fetch that names a view. The records of views come from the feeds, those of other topics from the broker;
// both are one answer with one wait. There are no fetch sessions for views: the client is told so and names all its partitions
// each time.
func (u *upstream) viewFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	f := fetch{upstream: u, clientID: h.ClientID, req: msg.(*kmsg.FetchRequest), news: make(chan struct{}, 1)}
	if !f.sort(u.srv.dir.known.Views()) {
		return wire.Verdict{Pass: true}, nil
	}
	if f.req.SessionID != 0 && f.req.SessionEpoch > 0 {
		// The broker holds this session and must not hear of a view. The client begins anew.
		resp := f.req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = codeNoFetchSession
		return wire.Verdict{Resp: resp}, nil
	}
	if f.req.Version < versionFetchBatches {
		for i := range f.parts {
			f.parts[i].fail(kerr.UnsupportedForMessageFormat.Code)
		}
		f.askRemaining = f.req.ResponseKind().(*kmsg.FetchResponse)
		return wire.Verdict{Resp: f.mixed()}, nil
	}
	ctx, cancel := u.untilClosed()
	defer cancel()
	if err := f.run(ctx); err != nil {
		f.release()
		return wire.Verdict{}, err
	}
	if f.askRemaining != nil {
		defer f.release()
		return wire.Verdict{Resp: f.mixed()}, nil
	}
	return wire.Verdict{Parts: &wire.Parts{Pieces: f.encode(), Done: f.release}}, nil
}

// untilClosed returns a context that ends with the connection, or when the daemon stops.
func (u *upstream) untilClosed() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(u.srv.ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cancel = cancel
	if u.closed {
		cancel()
	}
	return ctx, cancel
}

// fetch is one Fetch request with views in it.
type fetch struct {
	upstream     *upstream
	clientID     string
	req          *kmsg.FetchRequest
	parts        []part                   // of views
	rest         []kmsg.FetchRequestTopic // ordinary topics
	askRemaining *kmsg.FetchResponse      // the broker's answer for them
	news         chan struct{}            // something was read that a part waits for
}

// part is one virtual partition of a fetch.
type part struct {
	topic     int // in the request
	view      *view.View
	asked     *kmsg.FetchRequestTopicPartition
	feed      *feed.Feed // nil: there is an error
	got       feed.Taken
	known     bool // got is what is answered
	partition int32
}

// sort divides the request's topics; false if there is no view among them.
func (f *fetch) sort(views *view.Image) bool {
	for i := range f.req.Topics {
		t := &f.req.Topics[i]
		var v *view.View
		if f.req.Version >= versionFetchID {
			v = views.WithID(t.TopicID)
		} else {
			v = views.Named(t.Topic)
		}
		if v == nil {
			f.rest = append(f.rest, *t)
			continue
		}
		for j := range t.Partitions {
			f.parts = append(f.parts, part{topic: i, view: v, asked: &t.Partitions[j], partition: t.Partitions[j].Partition})
		}
	}
	return len(f.parts) > 0
}

const (
	versionFetchBatches = 4  // the first Fetch version whose answers carry batches of the present format
	versionFetchID      = 13 // the first one that names topics by id
)

// run fetches until there is enough, or the client's time is over.
func (f *fetch) run(ctx context.Context) error {
	deadline := time.Now().Add(time.Duration(max(f.req.MaxWaitMillis, 0)) * time.Millisecond)
	if err := f.open(); err != nil {
		return err
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for {
		size, failed := f.take()
		enough := failed || size >= int(f.req.MinBytes) && size > 0
		if f.rest != nil {
			wait := time.Until(deadline)
			if enough {
				wait = 0
			} else if len(f.parts) > 0 {
				wait = min(wait, mixedWait)
			}
			n, err := f.askBroker(max(wait, 0), size)
			if err != nil {
				return err
			}
			enough = enough || n > 0
		}
		if enough || !time.Now().Before(deadline) {
			return nil
		}
		if f.rest != nil {
			continue // the broker has waited
		}
		select {
		case <-f.news:
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return nil // what there is, for a client that may still be there
		}
	}
}

// open finds the feeds, and refuses what cannot be read.
func (f *fetch) open() error {
	denied, err := f.upstream.denied(f.parts)
	if err != nil {
		return err
	}
	d := f.upstream.srv.dir
	for i := range f.parts {
		p := &f.parts[i]
		code := int16(0)
		switch {
		case denied[p.view.Topic] != 0:
			code = denied[p.view.Topic]
		case !p.view.Has(p.partition):
			code = codeUnknownTopic
		case d.known.ViewState(p.view) != nil:
			code = codeNotLeader // clients ask for Metadata again, which says that there is no leader
		default:
			code = d.known.EpochError(p.view, p.partition, p.asked.CurrentLeaderEpoch)
		}
		if code != 0 {
			p.fail(code)
			continue
		}
		p.feed = f.upstream.srv.feeds.Of(p.view, p.view.Real(p.partition), f.req.IsolationLevel == 1)
	}
	return nil
}

func (p *part) fail(code int16) {
	p.known = true
	p.got = feed.Taken{Code: code, High: -1, LastStable: -1, LogStart: -1}
}

// take takes what the feeds have for the parts that have nothing yet. It returns how many bytes there are in all, and whether a part
// has an error, which is told at once.
func (f *fetch) take() (size int, failed bool) {
	for i := range f.parts {
		size += f.parts[i].got.Size
	}
	for i := range f.parts {
		p := &f.parts[i]
		if p.known {
			failed = failed || p.got.Code != 0
			continue
		}
		limit := int(p.asked.PartitionMaxBytes)
		if f.req.Version >= 3 {
			if limit = min(limit, int(f.req.MaxBytes)-size); size == 0 {
				limit = max(limit, 1) // the first batch of an answer is never too large
			}
		}
		p.got = p.feed.Take(p.view.Sub(p.partition), p.asked.FetchOffset, limit, f.news)
		p.known = p.got.Size > 0 || p.got.Code != 0
		failed = failed || p.got.Code != 0
		size += p.got.Size
	}
	return size, failed
}

// askBroker fetches the ordinary topics on the client's own connection and returns how many bytes came, at least one for an error.
func (f *fetch) askBroker(wait time.Duration, size int) (int, error) {
	req := *f.req
	req.Topics, req.SessionID, req.SessionEpoch, req.ForgottenTopics = f.rest, 0, -1, nil
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = max(1, req.MinBytes-int32(size))
	if wait == 0 {
		req.MinBytes = 0
	}
	req.MaxBytes = max(1, req.MaxBytes-int32(size))
	body, err := f.upstream.exchangeBytes(f.clientID, &req)
	if errors.Is(err, errLostLogin) {
		return 0, err
	}
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if err == nil {
		if body, err = f.upstream.srv.dir.Rewrite(keyFetch, req.Version, body); err != nil {
			return 0, err
		}
		if err = decode(resp, req.Version, body); err != nil {
			return 0, err
		}
	} else {
		resp = notLeaderFetch(&req).(*kmsg.FetchResponse)
	}
	f.askRemaining = resp
	n := 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			if n += len(p.RecordBatches); p.ErrorCode != 0 {
				n++
			}
		}
	}
	if resp.ErrorCode != 0 {
		n++
	}
	return n, nil
}
