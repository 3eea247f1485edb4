package kafka

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// snapshotFormat is the format version that Snapshot writes. Restore refuses any other.
const snapshotFormat = 1

// snapshot is the last known cluster as it is kept on disk.
type snapshot struct {
	Format     int                `json:"format"`
	ClusterID  string             `json:"cluster_id"`
	Controller int32              `json:"controller"`
	Brokers    []snapshotBroker   `json:"brokers"`
	Versions   []snapshotVersions `json:"versions"`
	Topics     [][]byte           `json:"topics"` // each a Metadata response of version snapshotMetadata with this topic only
}

type snapshotBroker struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	Port int32  `json:"port"`
	Rack string `json:"rack,omitempty"`
}

// snapshotVersions holds the API versions of one broker.
type snapshotVersions struct {
	Broker int32 `json:"broker"`
	// Version is the version of the broker's response. Body is always encoded in wire.APIVersionsMax.
	Version int16  `json:"version"`
	Body    []byte `json:"body"`
}

// Snapshot returns the cached metadata, for a daemon that has to start while Kafka is unreachable. It returns nil if the cache is
// empty.
func (d *Directory) Snapshot() []byte {
	t := d.Table()
	if len(t.brokers) == 0 {
		return nil
	}
	s := snapshot{Format: snapshotFormat, ClusterID: t.clusterID, Controller: t.controller}
	for _, b := range t.brokers {
		s.Brokers = append(s.Brokers, snapshotBroker{ID: b.ID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
	slices.SortFunc(s.Brokers, func(a, b snapshotBroker) int { return cmp.Compare(a.ID, b.ID) })
	s.Versions = d.versions.snapshot()
	s.Topics = d.topics.snapshot()
	out, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("a snapshot is plain data, but: %v", err))
	}
	return out
}

// Restore loads a Snapshot; call it before Start. On an error nothing is restored.
func (d *Directory) Restore(data []byte) error {
	var s snapshot
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var format struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(data, &format); err != nil {
		return fmt.Errorf("the metadata cache is damaged: %w", err)
	}
	if format.Format != snapshotFormat {
		return fmt.Errorf("the metadata cache has the format %d, this program knows %d", format.Format, snapshotFormat)
	}
	if err := dec.Decode(&s); err != nil {
		return fmt.Errorf("the metadata cache is damaged: %w", err)
	}
	if len(s.Brokers) == 0 {
		return errors.New("the metadata cache is damaged: it has no broker")
	}
	live := make([]Broker, 0, len(s.Brokers))
	for _, b := range s.Brokers {
		if b.ID < 0 || b.Host == "" || b.Port < 1 || b.Port > 65535 {
			return fmt.Errorf("the metadata cache is damaged: broker %d at %q port %d", b.ID, b.Host, b.Port)
		}
		live = append(live, Broker{
			ID: b.ID, Host: b.Host, Port: b.Port, Rack: b.Rack,
			Addr: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))),
		})
	}
	responses := make(map[int32]*kmsg.ApiVersionsResponse, len(s.Versions))
	for _, v := range s.Versions {
		resp, err := DecodeAPIVersions(wire.APIVersionsMax, v.Body)
		if err != nil {
			return fmt.Errorf("the metadata cache is damaged: broker %d: %w", v.Broker, err)
		}
		if v.Version < 0 || v.Version > wire.APIVersionsMax {
			return fmt.Errorf("the metadata cache is damaged: broker %d has an ApiVersions response of version %d", v.Broker, v.Version)
		}
		resp.Version = v.Version
		responses[v.Broker] = resp
	}
	topics := make([]topic, 0, len(s.Topics))
	for _, raw := range s.Topics {
		resp := kmsg.NewPtrMetadataResponse()
		resp.Version = snapshotMetadata
		if err := resp.ReadFrom(raw); err != nil {
			return fmt.Errorf("the metadata cache is damaged: a topic: %w", err)
		}
		if len(resp.Topics) != 1 || resp.Topics[0].Topic == nil {
			return errors.New("the metadata cache is damaged: a topic without a name")
		}
		topics = append(topics, topicOf(&resp.Topics[0]))
	}
	d.replace(newTable(d.cfg.Ports, s.ClusterID, s.Controller, live, nil))
	for id, resp := range responses {
		d.versions.put(id, resp)
	}
	d.topics.restore(topics)
	return nil
}

func (c *versionCache) snapshot() []snapshotVersions {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make([]snapshotVersions, 0, len(c.byBroker))
	for id, resp := range c.byBroker {
		out = append(out, snapshotVersions{Broker: id, Version: resp.Version, Body: encodeVersions(resp)})
	}
	slices.SortFunc(out, func(a, b snapshotVersions) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}

// snapshot returns the kept topics in the order of their names.
func (c *topicCache) snapshot() [][]byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	topics := make([]topic, 0, len(c.byName))
	for _, t := range c.byName {
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b topic) int { return cmp.Compare(a.name, b.name) })
	out := make([][]byte, len(topics))
	for i, t := range topics {
		out[i] = t.raw
	}
	return out
}

func (c *topicCache) restore(topics []topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range topics {
		c.set(t)
	}
}
