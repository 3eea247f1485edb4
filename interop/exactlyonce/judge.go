package exactlyonce

import (
	"fmt"
	"strconv"
	"sync"
)

// A judge checks the output for an input in which every key has the values 1, 2, 3 and so on.
type judge struct {
	counts bool // whether each output value begins with the key's count

	mu   sync.Mutex
	seen map[string]int // records by key
}

func newJudge(keys []string, counts bool) *judge {
	j := &judge{counts: counts, seen: map[string]int{}}
	for _, key := range keys {
		j.seen[key] = 0
	}
	return j
}

// add returns an error unless the record is the next one of its key.
func (j *judge) add(key, value string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	n, ok := j.seen[key]
	if !ok {
		return fmt.Errorf("key %q is not in the input", key)
	}
	next := strconv.Itoa(n + 1)
	want := "#" + next
	if j.counts {
		want = next + want
	}
	if value != want {
		return fmt.Errorf("key %s: got %s, want %s", key, value, want)
	}
	j.seen[key]++
	return nil
}

// complete returns an error unless every key has had exactly perKey records.
func (j *judge) complete(perKey int) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key, n := range j.seen {
		if n != perKey {
			return fmt.Errorf("key %s: got %d records, want %d", key, n, perKey)
		}
	}
	return nil
}
