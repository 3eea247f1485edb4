package demo

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// planesTable has a line for each plane, "tail-number flights", the most frequent first; lines that begin with # say where
// it comes from.
//
//go:embed planes.txt
var planesTable string

// keys draws keys as often as the table says.
type keys struct {
	names  []string
	counts []int
	upTo   []int // the sum of the counts up to and including this one
}

// readKeys reads a table of "key count" lines.
func readKeys(table string) (*keys, error) {
	k := &keys{}
	sum := 0
	for line := range strings.Lines(table) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, count, _ := strings.Cut(line, " ")
		n, err := strconv.Atoi(count)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("the table of keys has the line %q: want a key and how often it comes", line)
		}
		sum += n
		k.names, k.counts, k.upTo = append(k.names, name), append(k.counts, n), append(k.upTo, sum)
	}
	if sum == 0 {
		return nil, fmt.Errorf("the table of keys is empty")
	}
	return k, nil
}

func (k *keys) total() int { return k.upTo[len(k.upTo)-1] }

// top returns the most frequent key and its part of all records.
func (k *keys) top() (string, float64) {
	i := slices.Index(k.counts, slices.Max(k.counts))
	return k.names[i], float64(k.counts[i]) / float64(k.total())
}

func (k *keys) draw(r *rand.Rand) string {
	i, _ := slices.BinarySearch(k.upTo, r.IntN(k.total())+1)
	return k.names[i]
}
