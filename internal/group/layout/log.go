package layout

import "time"

// LookupInterval is how often the backlogs of split partitions are looked up.
const LookupInterval = time.Second

// Log is a copy of the leader's knowledge of a partition's log.
type Log struct {
	Start, End int64         // -1: not known yet
	Epoch      int32         // the leader epoch that came with End; -1: none
	AskedAt    time.Duration // of the last lookup that succeeded
	Judged     bool          // a lookup has checked it for a truncation
	Truncated  bool          // the frontier has yet to be lowered for one
}
