package lane

// Stage is the step that the retries of a parked key are at. Its values are stored.
//
//	Resting → Offered → Released → Resting, after a failure or an interruption
//	Resting → Blamed → Offered, if the record is not skipped in time
type Stage uint8

// The stages.
const (
	Resting  Stage = iota // no member is to have the key
	Offered               // a consumer is to get the key's lane, and none of its records
	Released              // that consumer, and no other, gets some records
	Blamed                // the record has failed its last retry alone, while other keys made progress
	Manual                // an operator has exempted the key from retries
)

// Delivers reports whether a retry is under way.
func (s Stage) Delivers() bool { return s == Offered || s == Released }

// Attempts is the replicated history of the retries of a parked key. The zero value is that of a key which has had none.
type Attempts struct {
	Stage Stage
	// Record is the offset of the key's first waiting record at the last release, and From the key's committed offset at that time.
	From, Record int64
	Failures     int32 // of that record
	// Singly is the offset below which records are released one at a time, since some of them have failed together.
	Singly int64
	Since  int64 // Unix milliseconds of the last failure or blame; 0: there has been none
}
