package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// mixedWait is how long a broker may hold a fetch that names both topics and views. A request to the broker cannot be taken back
// when a view gets records, so the daemon asks the two in turns.
const mixedWait = 50 * time.Millisecond

// viewFetch answers a Fetch that names a view. The records of views come from the feeds, those of other topics from the broker;
// both are one answer with one wait. There are no fetch sessions for views: the client is told so and names all its partitions
// each time.
func (u *upstream) viewFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	f := cachedFetch{upstream: u, clientID: h.ClientID, req: msg.(*kmsg.FetchRequest)}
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
			f.parts[i].Result = cache.Result{Code: kerr.UnsupportedForMessageFormat.Code, High: -1, LastStable: -1, LogStart: -1}
		}
		f.brokerResp = f.req.ResponseKind().(*kmsg.FetchResponse)
		return wire.Verdict{Resp: f.mixed()}, nil
	}
	ctx, cancel := u.untilClosed()
	defer cancel()
	deadline := time.Now()
	if f.req.MinBytes > 0 {
		deadline = deadline.Add(time.Duration(max(f.req.MaxWaitMillis, 0)) * time.Millisecond)
	}
	if err := f.refuse(); err != nil {
		return wire.Verdict{}, err
	}
	views := u.srv.cache.Begin(cache.Request{
		Parts: f.parts, MinBytes: int(f.req.MinBytes), MaxBytes: int(f.req.MaxBytes), Committed: f.req.IsolationLevel == 1, Marker: u.traits.Load().marker,
	})
	if f.topics == nil {
		views.Await(ctx, deadline)
		return wire.Verdict{Parts: &wire.Parts{Pieces: f.encode(), Done: views.Release}}, nil
	}
	defer views.Release()
	if err := f.awaitBoth(ctx, views, deadline); err != nil {
		return wire.Verdict{}, err
	}
	return wire.Verdict{Resp: f.mixed()}, nil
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

// cachedFetch is one Fetch request with views in it.
type cachedFetch struct {
	upstream   *upstream
	clientID   string
	req        *kmsg.FetchRequest
	parts      []cache.Part             // of views
	viewOf     []*view.View             // by part
	topicOf    []int                    // by part: its topic's index in the request
	topics     []kmsg.FetchRequestTopic // ordinary ones
	brokerResp *kmsg.FetchResponse      // for these
}

// sort divides the request's topics; false if there is no view among them.
func (f *cachedFetch) sort(views *view.Image) bool {
	for i := range f.req.Topics {
		t := &f.req.Topics[i]
		var v *view.View
		if f.req.Version >= versionFetchID {
			v = views.WithID(t.TopicID)
		} else {
			v = views.Named(t.Topic)
		}
		if v == nil {
			f.topics = append(f.topics, *t)
			continue
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			part := cache.Part{
				Topic: v.Name, Partition: p.Partition, FailOnDataLoss: v.FailOnDataLoss, Offset: p.FetchOffset, LeaderEpoch: p.CurrentLeaderEpoch, MaxBytes: p.PartitionMaxBytes,
			}
			if part.Bucket.Topic = v.Topic; v.Has(p.Partition) {
				part.Bucket = v.Bucket(p.Partition)
			}
			f.parts, f.viewOf = append(f.parts, part), append(f.viewOf, v)
			f.topicOf = append(f.topicOf, i)
		}
	}
	return len(f.parts) > 0
}

const (
	versionFetchBatches = 4  // the first Fetch version whose answers carry batches of the present format
	versionFetchID      = 13 // the first one that names topics by id
)

// refuse marks the parts that cannot be read.
func (f *cachedFetch) refuse() error {
	denied, err := f.upstream.denied(f.parts)
	if err != nil {
		return err
	}
	known := f.upstream.srv.dir.known
	for i := range f.parts {
		switch p, v := &f.parts[i], f.viewOf[i]; {
		case denied[v.Topic] != 0:
			p.Refused = denied[v.Topic]
		case !v.Has(p.Partition):
			p.Refused = codeUnknownTopic
		case known.ViewState(v) != nil:
			p.Refused = codeNotLeader // clients ask for Metadata again, which says that there is no leader
		default:
			p.Refused = known.EpochError(v, p.Partition, p.LeaderEpoch)
		}
	}
	return nil
}

// awaitBoth asks the views and the broker in turns, until there is enough or the client's time is over.
func (f *cachedFetch) awaitBoth(ctx context.Context, views *cache.Fetch, deadline time.Time) error {
	for turn, turnEnd := mixedWait, time.Now(); ; {
		due, wait := views.Await(ctx, turnEnd), time.Duration(0) // it waits if the broker has answered before its time
		if !due {
			wait = max(min(turn, time.Until(deadline)), 0)
		}
		turnEnd = time.Now().Add(wait)
		if err := f.askBroker(wait, views.Size()); err != nil {
			return err
		}
		size, final := recordBytes(f.brokerResp)
		if due || final || size+views.Size() >= int(f.req.MinBytes) && size > 0 || !time.Now().Before(deadline) || ctx.Err() != nil {
			f.fit(views, size)
			return nil //nolint:nilerr // A client that may still be there gets what there is.
		}
		if size > 0 {
			turn *= 2 // each turn brings these records again
		}
	}
}

// fit keeps the response within fetch.max.bytes where the broker has sent a first batch beyond its limit. The side that comes first in
// the request stays, as at Kafka; clients rotate the order.
func (f *cachedFetch) fit(views *cache.Fetch, brokerSize int) {
	switch {
	case views.Size() == 0 || brokerSize+views.Size() <= int(f.req.MaxBytes):
	case f.topicOf[0] > 0 || !views.HasRecords():
		views.Shrink(int(f.req.MaxBytes) - brokerSize)
	default:
		for i := range f.brokerResp.Topics {
			for j := range f.brokerResp.Topics[i].Partitions {
				f.brokerResp.Topics[i].Partitions[j].RecordBatches = []byte{}
			}
		}
	}
}

// askBroker fetches the ordinary topics on the client's own connection; the views have size bytes.
func (f *cachedFetch) askBroker(wait time.Duration, size int) error {
	req := *f.req
	req.Topics, req.SessionID, req.SessionEpoch, req.ForgottenTopics = f.topics, 0, -1, nil
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = max(1, req.MinBytes-int32(size))
	if wait == 0 {
		req.MinBytes = 0
	}
	req.MaxBytes = max(1, req.MaxBytes-int32(size))
	body, err := f.upstream.roundTripBody(f.clientID, &req)
	if errors.Is(err, errLostLogin) {
		return err
	}
	if err != nil {
		f.brokerResp = notLeaderFetch(&req).(*kmsg.FetchResponse)
		return nil //nolint:nilerr // An unreachable broker is a result here.
	}
	if body, err = f.upstream.srv.dir.Rewrite(keyFetch, req.Version, body); err != nil {
		return err
	}
	f.brokerResp = req.ResponseKind().(*kmsg.FetchResponse)
	return decode(f.brokerResp, req.Version, body)
}

// recordBytes returns the size of the records in a broker's response, and whether it has something else that the client must act on.
func recordBytes(resp *kmsg.FetchResponse) (size int, final bool) {
	final = resp.ErrorCode != 0 || resp.ThrottleMillis > 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			size += len(p.RecordBatches)
			final = final || p.ErrorCode != 0 || p.PreferredReadReplica >= 0 || p.DivergingEpoch.EndOffset >= 0
		}
	}
	return size, final
}
