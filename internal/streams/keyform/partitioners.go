package keyform

import "github.com/coordinatord/coordinatord/internal/kafka/partitioner"

// Hashes finds out whether records were placed by a hash that common clients have besides murmur2. Each takes the whole key, so no
// application can rely on two keys sharing a partition. The zero value has seen no record. Numbers of partitions must be positive.
type Hashes struct {
	records  int
	ruledOut uint8 // a bit for each hash
}

const (
	allHashes = 1<<3 - 1
	// fewRecords can agree with a hash by chance.
	fewRecords = 4
)

// Add takes a record from one of so many partitions.
func (h *Hashes) Add(key []byte, partition, partitions int32) {
	h.Include(Hashes{1, ruledOut(key, partition, partitions)})
}

// Include takes the records that other has seen.
func (h *Hashes) Include(other Hashes) {
	h.records += other.records
	h.ruledOut |= other.ruledOut
}

// Custom reports whether none of the hashes explains all records.
func (h *Hashes) Custom() bool { return h.ruledOut == allHashes }

// Contradicts reports whether the records follow a hash that puts this key in another partition.
func (h *Hashes) Contradicts(key []byte, partition, partitions int32) bool {
	return h.records > fewRecords && !h.Custom() && h.ruledOut|ruledOut(key, partition, partitions) == allHashes
}

// ruledOut tries librdkafka's CRC-32, and FNV-1a with both of Sarama's ways to drop the sign.
func ruledOut(key []byte, partition, partitions int32) (set uint8) {
	hashes := partitioner.HashesOf(key)
	for i, by := range [...]partitioner.Standard{partitioner.CRC32, partitioner.FNV, partitioner.FNVMasked} {
		if hashes.Partition(by, partitions) != partition {
			set |= 1 << i
		}
	}
	return set
}
