package lane

// Probe is a running search for the record that stalls a group, as operators see it.
type Probe struct {
	State    string   `json:"state"`
	Member   string   `json:"member_id,omitempty"` // holds its lanes; absent: there is none now
	Lanes    int      `json:"lanes"`
	Seconds  int64    `json:"seconds"`
	Failures int      `json:"failed_trials"`
	Suspect  *Suspect `json:"suspect,omitempty"`
}

// Suspect is a record that has failed alone.
type Suspect struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Slot      uint32 `json:"slot"`
}

// Record is all that a probe knows of a record.
type Record struct {
	Offset int64
	Slot   uint32
}
