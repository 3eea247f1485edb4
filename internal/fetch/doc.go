// Package fetch names the parts into which the fetch path divides a real partition. The packages below it divide record batches by key
// (split), cache the result (cache) and remember where the records lay (summary). None of these knows a view or a group: serve
// translates the requests of clients for them.
//
// Each question about a log is answered in one place, which views, lanes, workers and lag share (ADR 34):
//
//	Where does the log start and end?        watch.Watch.Bounds
//	Was it truncated, and where?             watch.Watch.Judge
//	When did an offset arrive?               watch.Watch.Arrival
//	Where is the next record of these keys?  cache.Cache.Next
//	Which committed offsets can advance?     cursor.Loop, which asks the four above for all groups
//	Which records lie between two offsets?   scan.Fetch.Scan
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
