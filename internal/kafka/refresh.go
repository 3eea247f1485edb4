package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/await"
)

const (
	// refreshSpacing is the least time between two refreshes, which failed dials and responses to clients can trigger.
	refreshSpacing = 250 * time.Millisecond
	// logPause is the least time between two log lines about the same persistent problem.
	logPause = 5 * time.Minute
	// maxVersionRequests bounds the concurrent ApiVersions requests.
	maxVersionRequests = 4
)

var errKafkaUnreachable = errors.New("no response from Kafka")

// ClusterMismatchError means that the brokers belong to another cluster than the daemon's state.
type ClusterMismatchError struct {
	Known string // the cluster.id that the daemon's state belongs to
	Found string // the cluster.id that the brokers name
}

// Error implements error.
func (e *ClusterMismatchError) Error() string {
	return fmt.Sprintf("the brokers belong to the Kafka cluster %q, but the daemon's state belongs to %q", e.Found, e.Known)
}

// run refreshes at once, at every interval and on request. A requested refresh covers only the list of brokers, so that failing
// clients cannot make the daemon query every broker all the time. Regular refreshes, and the first after an outage, are full.
func (d *Directory) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastFull time.Time
	failures := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-d.kick:
		}
		began := time.Now()
		full := failures > 0 || began.Sub(lastFull) >= d.cfg.Refresh
		if err := d.refresh(ctx, full); err != nil {
			failures++
		} else {
			failures = 0
			if full {
				lastFull = began
			}
		}
		if !await.Sleep(ctx, refreshSpacing) {
			return
		}
		delay := max(0, d.cfg.Refresh-time.Since(lastFull))
		if failures > 0 {
			delay = min(d.cfg.Refresh, 250*time.Millisecond<<min(failures, 5))
		}
		timer.Reset(delay)
	}
}

// refresh updates the brokers, their API versions and the cached topics. Unless it is full, it fetches the versions only of new or
// moved brokers, and the topics only after a change of views.
func (d *Directory) refresh(ctx context.Context, full bool) error {
	changed, err := d.RefreshBrokers(ctx)
	d.mu.Lock()
	failedBefore := d.lastErr != nil
	d.lastErr = err
	d.responded = d.responded || err == nil
	d.mu.Unlock()
	if err != nil {
		d.wake()
		// Log the first failure, and then one every logPause. The error text differs between brokers, so it is not the key.
		if again := d.logDue(errKafkaUnreachable); (again || !failedBefore) && ctx.Err() == nil {
			d.log.Warn("cannot refresh Kafka's metadata; the cached metadata stays in use", zap.Error(err))
		}
		return err
	}
	if failedBefore {
		d.log.Info("the Kafka cluster is reachable again")
	}
	// Callers of Wait need only an address, so they are woken before the versions are fetched.
	d.wake()
	if d.refreshVersions(ctx, full) {
		changed = true
	}
	if d.newViews.Swap(false) || full {
		d.topics.refresh(ctx)
	}
	if d.topics.takeChanged() {
		changed = true
	}
	if changed && d.cfg.OnChange != nil {
		d.cfg.OnChange()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.unreachable // an error brings the next refresh forward
}

// wake wakes the callers of Wait and Cluster.
func (d *Directory) wake() {
	d.mu.Lock()
	close(d.refreshed)
	d.refreshed = make(chan struct{})
	d.mu.Unlock()
}

// RefreshBrokers fetches the list of live brokers and installs a new table.
func (d *Directory) RefreshBrokers(ctx context.Context) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, d.Patience(retryTimeout))
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // Empty is none; nil would be all.
	resp, err := req.RequestWith(ctx, d.client)
	if err != nil {
		return false, fmt.Errorf("cannot fetch the list of brokers: %w", err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return false, fmt.Errorf("cannot fetch the list of brokers: %w", err)
	}
	return d.apply(resp)
}

// apply replaces the table by the brokers of a Metadata response.
func (d *Directory) apply(resp *kmsg.MetadataResponse) (changed bool, err error) {
	if len(resp.Brokers) == 0 {
		// A broker that has just started may list no brokers yet. That is no reason to forget them all.
		return false, errors.New("cannot fetch the list of brokers: the response is empty")
	}
	old := d.Table()
	clusterID := ""
	if resp.ClusterID != nil {
		clusterID = *resp.ClusterID
	}
	if old.clusterID != "" && clusterID != old.clusterID {
		return false, &ClusterMismatchError{Known: old.clusterID, Found: clusterID}
	}
	live := make([]Broker, 0, len(resp.Brokers))
	for i := range resp.Brokers {
		b := &resp.Brokers[i]
		if b.Host == "" || b.Port < 1 || b.Port > 65535 {
			d.log.Warn("Kafka lists a broker without a usable address", zap.Int32("broker", b.NodeID), zap.String("host", b.Host), zap.Int32("port", b.Port))
			continue
		}
		nb := Broker{ID: b.NodeID, Host: b.Host, Port: b.Port, Addr: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))}
		if b.Rack != nil {
			nb.Rack = *b.Rack
		}
		live = append(live, nb)
	}
	if len(live) == 0 {
		return false, errors.New("cannot fetch the list of brokers: none has a usable address")
	}
	table := newTable(d.cfg.Ports, clusterID, resp.ControllerID, live, old)
	d.warnLacking(table)
	if table.same(old) {
		return false, nil
	}
	d.replace(table)
	d.spares.refreshBrokers()
	d.logChanges(old, table)
	return true, nil
}

func (d *Directory) logChanges(old, table *Table) {
	for _, id := range table.ids {
		is := table.brokers[id]
		_, port, _ := table.ports.address(id)
		fields := []zap.Field{zap.Int32("broker", id), zap.String("upstream", is.Addr), zap.Int32("port", port)}
		switch was, ok := old.brokers[id]; {
		case !ok:
			d.log.Info("broker is live", fields...)
		case was.Addr != is.Addr:
			d.log.Info("broker moved", append(fields, zap.String("was", was.Addr))...)
		}
	}
	for _, id := range old.ids {
		if _, ok := table.brokers[id]; !ok {
			d.log.Info("broker is gone from the cluster's metadata", zap.Int32("broker", id), zap.String("upstream", old.brokers[id].Addr))
		}
	}
}

// WarnNoPort is called for a broker without an advertised address. It logs the cause, and requests a refresh if the broker is new.
func (d *Directory) WarnNoPort(id int32) {
	table := d.Table()
	if _, known := table.brokers[id]; !known {
		d.RefreshSoon()
	}
	d.warnLacking(table)
}

// warnLacking logs, at most once every logPause, which brokers cannot be reached through the daemon.
func (d *Directory) warnLacking(table *Table) {
	if table.lacking != "" && d.logDue(table.lacking) {
		d.log.Error("some brokers have no port on this daemon; clients see their partitions as leaderless", zap.String("reason", table.lacking))
	}
}

// logDue reports whether a subject has not been logged for logPause. It keeps clients from filling the log.
func (d *Directory) logDue(subject any) bool {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if at, ok := d.loggedAt[subject]; ok && now.Sub(at) < logPause {
		return false
	}
	if len(d.loggedAt) >= 1024 {
		clear(d.loggedAt)
	}
	d.loggedAt[subject] = now
	return true
}

// refreshVersions fetches the API versions of all live brokers, or only of those at new addresses.
func (d *Directory) refreshVersions(ctx context.Context, all bool) (changed bool) {
	ctx, cancel := context.WithTimeout(ctx, d.Patience(retryTimeout))
	defer cancel()
	table := d.Table()
	// A broker that has been absent is queried again, because it may have been upgraded.
	maps.DeleteFunc(d.versionAddrs, func(id int32, addr string) bool { return table.brokers[id].Addr != addr })
	var ids []int32
	for _, id := range table.ids {
		if _, ok := d.versionAddrs[id]; all || !ok {
			ids = append(ids, id)
		}
	}
	responses := make([]*kmsg.ApiVersionsResponse, len(ids))
	errs := make([]error, len(ids))
	var group errgroup.Group
	group.SetLimit(maxVersionRequests)
	for i, id := range ids {
		group.Go(func() error {
			req := kmsg.NewPtrApiVersionsRequest()
			req.ClientSoftwareName, req.ClientSoftwareVersion = SoftwareName, SoftwareVersion
			resp, err := req.RequestWith(ctx, d.client.Broker(int(id)))
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			if err != nil { // The cached versions stay.
				d.log.Debug("cannot fetch a broker's API versions", zap.Int32("broker", id), zap.Error(err))
				errs[i] = err
				return nil
			}
			responses[i] = resp
			return nil
		})
	}
	_ = group.Wait() // No function returns an error.
	for i, id := range ids {
		if responses[i] == nil {
			continue
		}
		d.versionAddrs[id] = table.brokers[id].Addr
		if d.versions.put(id, responses[i]) {
			changed = true
		}
	}
	d.noteUnreachable(table, ids, errs)
	return changed
}

// noteUnreachable records whether no listed broker has ever responded at its advertised address, which points to wrong listeners. A
// broker that has responded before is merely down.
func (d *Directory) noteUnreachable(table *Table, ids []int32, errs []error) {
	var unreachable error
	if len(d.versionAddrs) == 0 && len(ids) > 0 {
		b := table.brokers[ids[0]]
		unreachable = fmt.Errorf("the bootstrap address responds, but no broker is reachable at its advertised address (broker %d at %s: %w): the brokers' advertised.listeners must be reachable from this daemon",
			b.ID, b.Addr, errs[0])
	}
	d.mu.Lock()
	first := d.unreachable == nil && unreachable != nil
	d.unreachable = unreachable
	d.mu.Unlock()
	if first && d.shutdown.Err() == nil {
		d.log.Error("no client can use Kafka", zap.Error(unreachable))
	}
}

// Observe requests a refresh if a response names a broker that table lacks or has at another address.
func (d *Directory) Observe(table *Table, id int32, host []byte, port int32) {
	if b, ok := table.brokers[id]; !ok || b.Port != port || b.Host != string(host) {
		d.RefreshSoon()
	}
}
