package httpapi

import "time"

// StagedOffset is an offset that waits for the end of its transaction.
type StagedOffset struct {
	Topic           string    `json:"topic"`
	Partition       int32     `json:"partition"`
	Offset          int64     `json:"offset"`           // with key ranges: the lowest offset
	Ranges          int       `json:"ranges,omitempty"` // how many key ranges; absent: the whole partition
	TransactionalID string    `json:"transactional_id"`
	ProducerID      int64     `json:"producer_id"`
	ProducerEpoch   int16     `json:"producer_epoch"`
	Since           time.Time `json:"since"`
}
