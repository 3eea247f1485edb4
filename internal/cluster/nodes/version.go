package nodes

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

// A node announces its version and its levels of transaction.version among its settings. The number is part of the key, because nodes
// must agree on the value of a key that they share.
const (
	versionPrefix      = "cluster-version."
	transactionsPrefix = "feature.transactions."
)

// v1Keys is what v0.5.0 announces in place of a version. It switches a feature off while any node lacks that feature's key, so later
// releases announce these too. They can go when [version.Minimum] is above [version.V1].
var v1Keys = []string{
	"feature.address-templates", "feature.advance-origins", "feature.consumer-protocol", "feature.failover", "feature.homes",
	"feature.lanes", "feature.lanes.2", "feature.links", "feature.offset-rest", "feature.parks", firstInV1, "feature.racks",
	"feature.share-groups", "feature.streams-protocol", "feature.streams-scale", "feature.summaries", "feature.transaction-gate",
	"feature.view-growth", "feature.views",
}

// firstInV1 is the key that tells v0.5.0 from all earlier releases.
const firstInV1 = "feature.positions"

// VersionSettings returns the settings by which a node announces [version.Current], and that it serves a transaction.version and all
// lower ones. They are sorted by key.
func VersionSettings(transactionVersion int16) []Setting {
	settings := []Setting{{Key: versionPrefix + strconv.Itoa(int(version.Current)), Value: "1"}}
	for _, key := range v1Keys {
		settings = append(settings, Setting{Key: key, Value: "1"})
	}
	for level := range transactionVersion {
		settings = append(settings, Setting{Key: transactionsKey(level + 1), Value: "1"})
	}
	slices.SortFunc(settings, func(a, b Setting) int { return cmp.Compare(a.Key, b.Key) })
	return settings
}

func transactionsKey(level int16) string { return transactionsPrefix + strconv.Itoa(int(level)) }

// Version returns the version that the node has announced. That of a later release is above [version.Current].
func (n *Node) Version() version.Version {
	if number, err := strconv.ParseUint(n.keySuffix(versionPrefix), 10, 8); err == nil {
		return version.Version(number)
	}
	if _, ok := n.findSetting(firstInV1); ok {
		return version.V1
	}
	return version.TooOld
}

// TransactionVersion returns the highest transaction.version that the node serves; 0: none.
func (n *Node) TransactionVersion() (level int16) {
	for {
		if _, ok := n.findSetting(transactionsKey(level + 1)); !ok {
			return level
		}
		level++
	}
}
