package raftstore

// Ref is chosen by the proposer to recognise its command when it comes back; zero is not used.
type Ref = uint64

// Batch is one committed Raft entry.
type Batch struct {
	Index    uint64
	Commands [][]byte // in the order proposed; they may be kept, and must not be changed
	Refs     []Ref    // references to this process's own commands, parallel to Commands; nil when another process or an earlier run proposed the batch
}

// Change is one value of the materialised copy: Value nil deletes the key. The store owns both once handed over.
type Change struct{ Key, Value []byte }

// Handler is the state machine. The store calls it from its own goroutines; calls to Apply, Collect for a snapshot, Load and Lead arrive
// in log order. The handler is expected to post each call to its own queue.
type Handler interface {
	// Apply hands over a committed batch. It should only enqueue: the log waits for its return.
	Apply(b Batch)
	// Failed reports that commands of this process were not committed, or that their outcome is unknown. The store calls it at most once
	// for each ref and never together with Apply for the same ref, unless unknown is true.
	Failed(refs []Ref, err error, unknown bool)
	// Collect returns every change of the state since the last Collect (or Load), and the index of the last batch that the state holds.
	// It may block until the state machine has processed its queue.
	Collect() (index uint64, changes []Change)
	// Load replaces the whole state by the values that next yields until ok is false: at boot, and when a snapshot is
	// installed. On an error the old state must stay.
	Load(index uint64, next func() (key, value []byte, ok bool, err error)) error
	// Lead reports that this node is the leader and may serve: all entries of earlier terms have been passed to Apply.
	Lead(term uint64)
	// Resign reports that this node has stepped down. leader is the id of the new leader, 0 if unknown.
	Resign(leader uint64)
}
