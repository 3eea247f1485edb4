package suite

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// An entry is one line of one process.
type entry struct {
	at     int64  // Microseconds since 1970: the driver's time, or that of reading.
	member string // The name of the process; every process has another one.
	line   member.Line
}

// A journal holds what the members of one group printed, in the order in which
// it was read, and lets a scenario wait for what it wants to see.
type journal struct {
	mu      sync.Mutex
	entries []entry
	changed chan struct{} // Closed and replaced at every entry.
}

func newJournal() *journal { return &journal{changed: make(chan struct{})} }

func (j *journal) add(e entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, e)
	close(j.changed)
	j.changed = make(chan struct{})
}

// mark is a position in the journal: what is added later comes after it.
func (j *journal) mark() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.entries)
}

// since returns what came after a mark, and a channel that is closed when
// there is more.
func (j *journal) since(mark int) ([]entry, <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.entries[mark:len(j.entries):len(j.entries)], j.changed
}

// wait returns once enough says nil for what came after mark; else the last
// thing it said when ctx is done or one of the processes ended.
func (j *journal) wait(ctx context.Context, mark int, enough func([]entry) error) error {
	for {
		entries, changed := j.since(mark)
		err := enough(entries)
		if err == nil {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return err
		}
	}
}

// steady is how many records in a row of a partition one member must have
// printed to count as its owner.
const steady = 3

// onlyOwnersCommit returns nil once the late commits of a [Client.Stale] have come, and the owners have replaced them. Until then the
// members themselves may lower an offset.
func onlyOwnersCommit(entries []entry, members []string) error {
	mayBeLate, committers := map[string]bool{}, map[int32]string{}
	for _, e := range slices.SortedStableFunc(slices.Values(entries), byTime) {
		mayBeLate[e.member] = e.line.Event == "assigned" || mayBeLate[e.member] && len(e.line.Offsets) == 0
		for p := range e.line.Offsets {
			committers[p] = e.member
		}
	}
	if i := slices.IndexFunc(members, func(name string) bool { return mayBeLate[name] }); i >= 0 {
		return fmt.Errorf("%s has not committed since its assignment", members[i])
	}
	if readers := owners(entries); !maps.Equal(committers, readers) {
		return fmt.Errorf("the last commits are of %v, but the owners are %v", committers, readers)
	}
	return nil
}

// owners says who reads each partition at the end of entries: the member that
// printed the last records of it, steady of them.
func owners(entries []entry) map[int32]string {
	owner, run := map[int32]string{}, map[int32]int{}
	for _, e := range entries {
		if e.line.Event != "record" {
			continue
		}
		p := e.line.Partition
		if owner[p] == e.member {
			run[p]++
		} else {
			owner[p], run[p] = e.member, 1
		}
	}
	maps.DeleteFunc(owner, func(p int32, _ string) bool { return run[p] < steady })
	return owner
}

// dividedAmong says whether all partitions are read by exactly the members, evenly
// if asked, otherwise each by at least one.
func dividedAmong(entries []entry, partitions int, members []string, even bool) error {
	have := owners(entries)
	if len(have) < partitions {
		return fmt.Errorf("records of only %d of %d partitions arrive: %v", len(have), partitions, have)
	}
	parts := map[string]int{}
	for _, m := range have {
		parts[m]++
	}
	for _, m := range members {
		if n, least := parts[m], partitions/len(members); n == 0 || even && n != least && (n != least+1 || partitions%len(members) == 0) {
			return fmt.Errorf("%s reads %d of %d partitions: %v", m, n, partitions, have)
		}
	}
	if len(parts) != len(members) {
		return fmt.Errorf("others than %v read partitions: %v", members, have)
	}
	return nil
}

// moves counts the assigned and revoked lines of a member.
func moves(entries []entry, name string) int {
	n := 0
	for _, e := range entries {
		if e.member == name && (e.line.Event == "assigned" || e.line.Event == "revoked") {
			n++
		}
	}
	return n
}

// A verdict is what a journal shows of a whole run.
type verdict struct {
	Records    int      // How many records were printed.
	Duplicates int      // How many of them had been printed before.
	Faults     []string // Examples of broken promises.
}

func verdictOf(v *oracle.Verdict) verdict {
	return verdict{Records: v.Handled, Duplicates: v.Handled - v.Processed, Faults: v.Examples()}
}

// judge gives the oracle a run of plain consumers on the offsets [0, ends[p]) of each partition. The client's known faults on Kafka are
// forgiven: so many records may be missing, and the commits of a stale client do not bind.
func (j *journal) judge(ends map[int32]int64, forgiven int, stale bool) verdict {
	positions := &oracle.Positions{Dropped: forgiven}
	evidence := oracle.Evidence{Keys: map[int32][]*string{}, Positions: positions}
	for p, end := range ends {
		evidence.Keys[p] = make([]*string, end)
	}
	entries, _ := j.since(0)
	// Lines of different processes are not read in the order of their times.
	for i, e := range slices.SortedStableFunc(slices.Values(entries), byTime) {
		switch at := int64(i); {
		case e.line.Event == "committed" && !stale:
			positions.Commits = append(positions.Commits, oracle.Commit{At: at, Offsets: e.line.Offsets})
		case e.line.Event == "record":
			evidence.HandlerCalls = append(evidence.HandlerCalls, oracle.HandlerCall{
				Member: e.member, Partition: e.line.Partition, Offset: e.line.Offset, Begun: at, Ended: at, Done: true,
			})
		}
	}
	return verdictOf(evidence.Judge())
}

// resumed says whether the first record of each partition since the mark is
// the one at the given offset.
func resumed(entries []entry, at map[int32]int64) error {
	first := map[int32]int64{}
	for _, e := range entries {
		if _, ok := first[e.line.Partition]; !ok && e.line.Event == "record" {
			first[e.line.Partition] = e.line.Offset
		}
	}
	for p, want := range at {
		if got, ok := first[p]; !ok || got != want {
			return fmt.Errorf("partition %d: committed %d, the first record was %d (any: %v)", p, want, got, ok)
		}
	}
	return nil
}

// save writes the journal to a file, for who looks for the cause of a fault.
func (j *journal) save(file string) error {
	entries, _ := j.since(0)
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	for _, e := range entries {
		if err := enc.Encode(struct {
			At     int64
			Member string
			Line   member.Line
		}{e.at, e.member, e.line}); err != nil {
			return err
		}
	}
	return os.WriteFile(file, out.Bytes(), 0o644)
}

// timeOf is when a line happened, as far as known.
func timeOf(l member.Line) int64 {
	if l.Time != 0 {
		return l.Time
	}
	return time.Now().UnixMicro()
}

func byTime(a, b entry) int { return cmp.Compare(a.at, b.at) }
