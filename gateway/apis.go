package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

const (
	keyProduce         = int16(kmsg.Produce)
	keyFetch           = int16(kmsg.Fetch)
	keyListOffsets     = int16(kmsg.ListOffsets)
	keyMetadata        = int16(kmsg.Metadata)
	keyFindCoordinator = int16(kmsg.FindCoordinator)
	keyAPIVersions     = int16(kmsg.ApiVersions)
	keyDescribeQuorum  = int16(kmsg.DescribeQuorum)
	keyDescribeCluster = int16(kmsg.DescribeCluster)

	keyAddPartitions        = int16(kmsg.AddPartitionsToTxn)
	keyAlterConfigs         = int16(kmsg.AlterConfigs)
	keyCreatePartitions     = int16(kmsg.CreatePartitions)
	keyCreateTopics         = int16(kmsg.CreateTopics)
	keyDeleteRecords        = int16(kmsg.DeleteRecords)
	keyDeleteTopics         = int16(kmsg.DeleteTopics)
	keyDescribeConfigs      = int16(kmsg.DescribeConfigs)
	keyDescribePartitions   = int16(kmsg.DescribeTopicPartitions)
	keyIncrementalConfigs   = int16(kmsg.IncrementalAlterConfigs)
	keyOffsetForLeaderEpoch = int16(kmsg.OffsetForLeaderEpoch)
)

// decodedAPIs are the APIs that pass but whose answers are looked into, with the newest version that this code was written
// for. A broker's newer version is neither offered nor rewritten: its answer could carry an address where nobody looks.
var decodedAPIs = map[int16]int16{
	keyProduce:         13,
	keyFetch:           18,
	keyMetadata:        13,
	keyFindCoordinator: 6,
	keyAPIVersions:     wire.APIVersionsMax,
	keyDescribeQuorum:  2,
	keyDescribeCluster: 2,
}

// readAPIs are the other APIs whose requests are read, since they may name a view, with the newest version that this code was written
// for. In a newer one a view could be named where nobody looks.
var readAPIs = map[int16]int16{
	keyAddPartitions:        5,
	keyAlterConfigs:         2,
	keyCreatePartitions:     3,
	keyCreateTopics:         7,
	keyDeleteRecords:        2,
	keyDeleteTopics:         6,
	keyDescribeConfigs:      4,
	keyDescribePartitions:   0,
	keyIncrementalConfigs:   1,
	keyListOffsets:          11,
	keyOffsetForLeaderEpoch: 4,
}

// passed returns the versions of another's API that may pass, of those that the broker supports. False: none.
func (d *Directory) passed(key, brokerMin, brokerMax int16) (minVersion, maxVersion int16, ok bool) {
	if wire.ClassOf(key) != wire.Passed {
		return 0, 0, false
	}
	limits := wire.PassedVersions(key, d.cfg.LeaderHints)
	minVersion, maxVersion = max(brokerMin, limits.Min), min(brokerMax, limits.Max)
	if decoded, ok := decodedAPIs[key]; ok {
		maxVersion = min(maxVersion, decoded)
	}
	if read, ok := readAPIs[key]; ok {
		maxVersion = min(maxVersion, read)
	}
	return minVersion, maxVersion, minVersion <= maxVersion
}

// viewKeys are the APIs whose requests may name a view, with what looks into them then. Without views nobody looks.
var viewKeys = map[int16]func(l *link, h wire.Header, body []byte) (wire.Verdict, error){
	keyAddPartitions:        (*link).viewAddPartitions,
	keyAlterConfigs:         (*link).viewAlterConfigs,
	keyCreatePartitions:     (*link).viewCreatePartitions,
	keyDeleteRecords:        (*link).viewDeleteRecords,
	keyDeleteTopics:         (*link).viewDeleteTopics,
	keyDescribeConfigs:      (*link).viewDescribeConfigs,
	keyDescribePartitions:   (*link).viewDescribePartitions,
	keyFetch:                (*link).viewFetch,
	keyIncrementalConfigs:   (*link).viewIncrementalAlterConfigs,
	keyMetadata:             (*link).viewMetadata,
	keyListOffsets:          (*link).viewListOffsets,
	keyOffsetForLeaderEpoch: (*link).viewOffsetForLeaderEpoch,
}
