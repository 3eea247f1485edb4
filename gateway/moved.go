package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
)

// The types are conversions and not aliases, so that the methods of the internal types do not become public API.

// Table is an immutable snapshot of the brokers.
//
// Deprecated: moved to [kafka.Table].
type Table kafka.Table

// Advertised holds the addresses that the daemons of a cluster advertise for each broker id.
//
// Deprecated: moved to [kafka.Advertised].
type Advertised kafka.Advertised

// ClusterMismatchError says that the brokers belong to another cluster than the daemon's state.
//
// Deprecated: moved to [kafka.ClusterMismatchError].
type ClusterMismatchError kafka.ClusterMismatchError

// OffsetAsk is a query for an offset of a partition.
//
// Deprecated: moved to [kafka.OffsetRequest].
type OffsetAsk kafka.OffsetRequest

// OffsetAnswer is the result of an OffsetAsk.
//
// Deprecated: moved to [kafka.OffsetResponse].
type OffsetAnswer kafka.OffsetResponse

// AtLatest selects the high watermark.
//
// Deprecated: moved to [kafka.AtLatest].
const AtLatest = kafka.AtLatest

// AtEarliest selects the log start offset.
//
// Deprecated: moved to [kafka.AtEarliest].
const AtEarliest = kafka.AtEarliest

// ErrNoPort says that a broker id has no port.
//
// Deprecated: moved to [kafka.ErrNoPort].
var ErrNoPort = kafka.ErrNoPort

// ErrUnknownBroker says that Kafka has not named a broker yet.
//
// Deprecated: moved to [kafka.ErrUnknownBroker].
var ErrUnknownBroker = kafka.ErrUnknownBroker

// LegalTopic reports whether Kafka takes a topic of this name.
//
// Deprecated: moved to [kafka.LegalTopic].
func LegalTopic(name string) bool { return kafka.LegalTopic(name) }

// Error implements error.
func (e *ClusterMismatchError) Error() string { return (*kafka.ClusterMismatchError)(e).Error() }

// publicError gives a mismatch of clusters the type that callers of this package test for.
func publicError(err error) error {
	if mismatch, ok := errors.AsType[*kafka.ClusterMismatchError](err); ok {
		return (*ClusterMismatchError)(mismatch)
	}
	return err
}

// Advertised is [kafka.Table.Advertised].
func (t *Table) Advertised(id int32) (host string, port int32, ok bool) {
	return (*kafka.Table)(t).Advertised(id)
}

// Upstream is [kafka.Table.Upstream].
func (t *Table) Upstream(id int32) (addr string, ok bool) {
	return (*kafka.Table)(t).Upstream(id)
}

// IDs is [kafka.Table.IDs].
func (t *Table) IDs() []int32 {
	return (*kafka.Table)(t).IDs()
}

// Lacking is [kafka.Table.Lacking].
func (t *Table) Lacking() string {
	return (*kafka.Table)(t).Lacking()
}

// ClusterID is [kafka.Table.ClusterID].
func (t *Table) ClusterID() string {
	return (*kafka.Table)(t).ClusterID()
}

// Coordinator is [kafka.Table.Coordinator].
func (t *Table) Coordinator(group string) (int32, bool) {
	return (*kafka.Table)(t).Coordinator(group)
}

// Client is [kafka.Directory.Client].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Client() *kgo.Client {
	return d.metadata.Client()
}

// Table is [kafka.Directory.Table].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Table() *Table {
	return (*Table)(d.metadata.Table())
}

// Advertise is [kafka.Directory.Advertise].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Advertise(a Advertised) {
	d.metadata.Advertise(kafka.Advertised(a))
}

// Cluster is [kafka.Directory.Cluster].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Cluster(ctx context.Context) (clusterID string, err error) {
	clusterID, err = d.metadata.Cluster(ctx)
	return clusterID, publicError(err)
}

// Err is [kafka.Directory.Err].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Err() error {
	return publicError(d.metadata.Err())
}

// Unusable is [kafka.Directory.Unusable].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Unusable() error {
	return d.metadata.Unusable()
}

// Wait is [kafka.Directory.Wait].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Wait(ctx context.Context, id int32) (addr string, err error) {
	return d.metadata.Wait(ctx, id)
}

// Bootstrap is [kafka.Directory.Bootstrap].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Bootstrap(ctx context.Context) (addr string, err error) {
	return d.metadata.Bootstrap(ctx)
}

// Failed is [kafka.Directory.Failed].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Failed(addr string) {
	d.metadata.Failed(addr)
}

// ListOffsets is [kafka.Directory.ListOffsets].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) ListOffsets(ctx context.Context, asks []OffsetAsk) []OffsetAnswer {
	in := make([]kafka.OffsetRequest, len(asks))
	for i, ask := range asks {
		in[i] = kafka.OffsetRequest(ask)
	}
	out := make([]OffsetAnswer, len(asks))
	for i, answer := range d.metadata.ListOffsets(ctx, in) {
		out[i] = OffsetAnswer(answer)
	}
	return out
}

// Snapshot is [kafka.Directory.Snapshot].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Snapshot() []byte {
	return d.metadata.Snapshot()
}

// Restore is [kafka.Directory.Restore].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Restore(data []byte) error {
	return d.metadata.Restore(data)
}

// LookupName is [kafka.Directory.LookupName].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) LookupName(name string) (id [16]byte, partitions int32, ok bool) {
	return d.metadata.LookupName(name)
}

// FreshName is [kafka.Directory.FreshName].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) FreshName(name string, within time.Duration) bool {
	return d.metadata.FreshName(name, within)
}

// LookupID is [kafka.Directory.LookupID].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) LookupID(id [16]byte) (name string, partitions int32, ok bool) {
	return d.metadata.LookupID(id)
}

// AskTopics is [kafka.Directory.RefreshTopics].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) AskTopics(ctx context.Context, names []string, ids [][16]byte) error {
	return d.metadata.RefreshTopics(ctx, names, ids)
}

// TopicGone is [kafka.Directory.TopicGone].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) TopicGone(ctx context.Context, id [16]byte) (bool, error) {
	return d.metadata.TopicGone(ctx, id)
}

// SetViews is [kafka.Directory.SetViews].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) SetViews(im *view.Image) {
	d.metadata.SetViews(im)
}

// Views is [kafka.Directory.Views].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) Views() *view.Image {
	return d.metadata.Views()
}

// ViewState is [kafka.Directory.ViewState].
//
// Deprecated: call it on [Directory.Known].
func (d *Directory) ViewState(v *view.View) error {
	return d.metadata.ViewState(v)
}
