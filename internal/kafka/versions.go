package kafka

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// Versions returns a broker's latest ApiVersions response, or else the versions that all known brokers have in common; nil if no
// broker has ever responded. The caller must not change the result.
func (d *Directory) Versions(broker int32) *kmsg.ApiVersionsResponse {
	if resp := d.versions.get(broker); resp != nil {
		return resp
	}
	return d.versions.common(d.Table().IDs())
}

// AllVersions returns the ApiVersions responses of the live brokers or, if there are none, of earlier ones. The caller must not
// change them.
func (d *Directory) AllVersions() []*kmsg.ApiVersionsResponse { return d.versions.all(d.Table().IDs()) }

// NoteVersions caches a successful ApiVersions response that a broker sent to a client. resp must not change afterwards.
func (d *Directory) NoteVersions(broker int32, resp *kmsg.ApiVersionsResponse) {
	d.versions.put(broker, resp)
}

// MaxVersion returns a broker's newest version of an API, whether or not clients are offered it; 0 if it is not known.
func (d *Directory) MaxVersion(key int16, broker int32) int16 {
	resp := d.Versions(broker)
	if resp != nil {
		for i := range resp.ApiKeys {
			if resp.ApiKeys[i].ApiKey == key {
				return resp.ApiKeys[i].MaxVersion
			}
		}
	}
	return 0
}

// DecodeAPIVersions decodes the body of an ApiVersions response. The result may point into body.
func DecodeAPIVersions(version int16, body []byte) (*kmsg.ApiVersionsResponse, error) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("cannot decode the ApiVersions response of version %d: %w", version, err)
	}
	return resp, nil
}

// versionCache keeps each broker's last ApiVersions response. The responses are immutable.
type versionCache struct {
	mu       sync.RWMutex
	byBroker map[int32]*kmsg.ApiVersionsResponse
}

// put caches a successful response, and reports whether it differs from the previous one. A later epoch alone is no difference: it is
// the end of the brokers' metadata log, and grows all the time.
func (c *versionCache) put(broker int32, resp *kmsg.ApiVersionsResponse) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.byBroker[broker]
	kept := *resp
	kept.ThrottleMillis = 0
	if old != nil && resp.Version < old.Version && resp.Version < 4 {
		// Before version 3 there are no features, and version 3 leaves those out whose lowest level is 0 (KIP-1022).
		kept.Version = old.Version
		kept.SupportedFeatures, kept.FinalizedFeatures = old.SupportedFeatures, old.FinalizedFeatures
		kept.FinalizedFeaturesEpoch, kept.ZkMigrationReady = old.FinalizedFeaturesEpoch, old.ZkMigrationReady
		kept.UnknownTags = old.UnknownTags
	}
	if c.byBroker == nil {
		c.byBroker = map[int32]*kmsg.ApiVersionsResponse{}
	}
	c.byBroker[broker] = &kept
	if old == nil {
		return true
	}
	was := *old
	was.FinalizedFeaturesEpoch = kept.FinalizedFeaturesEpoch
	return !bytes.Equal(encodeVersions(&was), encodeVersions(&kept))
}

// encodeVersions encodes a response in the version that has all fields.
func encodeVersions(resp *kmsg.ApiVersionsResponse) []byte {
	full := *resp
	full.Version = wire.APIVersionsMax
	return full.AppendTo(nil)
}

func (c *versionCache) get(broker int32) *kmsg.ApiVersionsResponse {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byBroker[broker]
}

// all returns the responses of the given brokers or, if there are none, all cached responses.
func (c *versionCache) all(ids []int32) []*kmsg.ApiVersionsResponse {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var out []*kmsg.ApiVersionsResponse
	for _, id := range ids {
		if resp := c.byBroker[id]; resp != nil {
			out = append(out, resp)
		}
	}
	if len(out) == 0 {
		for _, resp := range c.byBroker {
			out = append(out, resp)
		}
	}
	return out
}

// common returns the versions that all of the brokers support; nil if none is known.
func (c *versionCache) common(ids []int32) *kmsg.ApiVersionsResponse {
	responses := c.all(ids)
	if len(responses) == 0 {
		return nil
	}
	out := *responses[0]
	out.ApiKeys = slices.Clone(out.ApiKeys)
	for _, other := range responses[1:] {
		ranges := make(map[int16]wire.Range, len(other.ApiKeys))
		for i := range other.ApiKeys {
			k := &other.ApiKeys[i]
			ranges[k.ApiKey] = wire.Range{Min: k.MinVersion, Max: k.MaxVersion}
		}
		out.ApiKeys = slices.DeleteFunc(out.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			r, ok := ranges[k.ApiKey]
			return !ok || max(r.Min, k.MinVersion) > min(r.Max, k.MaxVersion)
		})
		for i := range out.ApiKeys {
			k := &out.ApiKeys[i]
			r := ranges[k.ApiKey]
			k.MinVersion, k.MaxVersion = max(k.MinVersion, r.Min), min(k.MaxVersion, r.Max)
		}
	}
	return &out
}
