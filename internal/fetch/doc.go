// Package fetch names the parts into which the fetch path divides a real partition. The packages below it divide record batches by key
// (split), cache the result (cache) and remember where the records lay (summary). None of these knows a view or a group: serve
// translates the requests of clients for them.
package fetch

// Log names a real partition.
type Log struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

// Bucket names the records of a log to which a rule gives one index.
type Bucket struct {
	Log
	Rule  Rule
	Index int32 // from 0 up to Rule.Factor
}
