package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	// featureKeyRange offers the protocol of key ranges; wire/krframe/PROTOCOL.md.
	featureKeyRange = "keyrange.version"

	featureTransaction = "transaction.version"
	featureGroup       = "group.version"
	featureStreams     = "streams.version"
)

// hidesFeature reports whether a feature of the brokers is left out. The daemon has a group.version and a streams.version of its own.
func hidesFeature(name string) bool {
	return name == featureGroup || name == featureStreams
}

// setFeatures puts the features into a response: the levels that all known brokers support, and the finalized levels with the highest
// epoch. They are the same on every port, since clients merge the responses of all brokers. The epoch stays Kafka's own: clients ignore
// features unless the epoch has grown. transactionCap is the highest transaction.version.
func (d *Directory) setFeatures(resp, fromBroker *kmsg.ApiVersionsResponse, transactionCap int16) {
	responses := d.metadata.AllVersions()
	if len(responses) == 0 {
		responses = []*kmsg.ApiVersionsResponse{fromBroker}
	}
	resp.SupportedFeatures = d.commonFeatures(responses, transactionCap)
	newest := responses[0]
	for _, a := range responses[1:] {
		if a.FinalizedFeaturesEpoch > newest.FinalizedFeaturesEpoch {
			newest = a
		}
	}
	resp.FinalizedFeaturesEpoch = newest.FinalizedFeaturesEpoch
	for _, f := range newest.FinalizedFeatures {
		if hidesFeature(f.Name) {
			continue
		}
		if f.Name == featureTransaction {
			f.MaxVersionLevel, f.MinVersionLevel = min(f.MaxVersionLevel, transactionCap), min(f.MinVersionLevel, transactionCap)
		}
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
	}
	if resp.Version < 4 {
		// As Kafka does: clients that know version 3 only take a lowest level of 0 for an error (KIP-1022).
		resp.SupportedFeatures = slices.DeleteFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
			return f.MinVersion < 1
		})
	}
	if d.cfg.KeyRangeVersion > 0 {
		f := kmsg.NewApiVersionsResponseSupportedFeature()
		f.Name = featureKeyRange
		f.MinVersion = 1
		f.MaxVersion = d.cfg.KeyRangeVersion
		filter := kmsg.ApiVersionsResponseSupportedFeature{Name: krframe.FeatureFilter, MinVersion: 1, MaxVersion: 1}
		resp.SupportedFeatures = append(resp.SupportedFeatures, f, filter)
	}
}

// commonFeatures returns the levels of features that every broker supports, in the first broker's order.
func (d *Directory) commonFeatures(responses []*kmsg.ApiVersionsResponse, transactionCap int16) []kmsg.ApiVersionsResponseSupportedFeature {
	var out []kmsg.ApiVersionsResponseSupportedFeature
next:
	for _, f := range responses[0].SupportedFeatures {
		if hidesFeature(f.Name) || f.Name == featureKeyRange || f.Name == krframe.FeatureFilter {
			continue
		}
		for _, other := range responses[1:] {
			if other.Version < 3 {
				continue // That version has no features.
			}
			i := slices.IndexFunc(other.SupportedFeatures, func(o kmsg.ApiVersionsResponseSupportedFeature) bool { return o.Name == f.Name })
			if i < 0 {
				continue next
			}
			f.MinVersion = max(f.MinVersion, other.SupportedFeatures[i].MinVersion)
			f.MaxVersion = min(f.MaxVersion, other.SupportedFeatures[i].MaxVersion)
		}
		if f.Name == featureTransaction {
			f.MaxVersion = min(f.MaxVersion, transactionCap)
		}
		if f.MinVersion <= f.MaxVersion {
			out = append(out, f)
		}
	}
	return out
}

// addOwnFeature shows the feature of a group protocol at level 1. Kafka's own level does not matter, since the daemon serves these groups.
func addOwnFeature(resp *kmsg.ApiVersionsResponse, name string) {
	resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: 1, MaxVersionLevel: 1})
	if resp.Version >= 4 { // older versions cannot have a lowest level of 0
		resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: name, MaxVersion: 1})
	}
}
