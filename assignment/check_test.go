package assignment

import (
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// same begins a group of n workers of weight 1, numbered from 1, who subscribe to one topic of that many partitions.
func same(partitions, n, most int) *Input {
	in := &Input{Topics: []string{"t"}, MaxOwners: most}
	for i := range partitions {
		in.Partitions = append(in.Partitions, Partition{Partition: int32(i)})
	}
	for range n {
		join(in)
	}
	return in
}

func join(in *Input) *Worker {
	n := keyrange.Worker(1)
	if len(in.Workers) > 0 {
		n = in.Workers[len(in.Workers)-1].Worker + 1
	}
	in.Workers = append(in.Workers, Worker{Worker: n, Name: fmt.Sprintf("w%05d", n), Weight: 1, Topics: []int{0}})
	return &in.Workers[len(in.Workers)-1]
}

func leave(in *Input, i int) { in.Workers = slices.Delete(slices.Clone(in.Workers), i, i+1) }

// hold lets each worker hold what it is to have.
func hold(in *Input, out Output) {
	for i := range out.Partitions {
		in.Partitions[i].Now = out.Partitions[i]
	}
}

// slotsOf returns how many slots each worker has; worker 0 has what nobody has.
func slotsOf(partitions [][]Piece) map[keyrange.Worker]uint64 {
	of := make(map[keyrange.Worker]uint64)
	for _, pieces := range partitions {
		for _, p := range pieces {
			of[p.Worker] += p.Range.Size()
		}
	}
	return of
}

// pairs counts the pairs of a partition and a worker that has something of it.
func pairs(partitions [][]Piece) int {
	n := 0
	for _, pieces := range partitions {
		n += len(owners(pieces))
	}
	return n
}

// mostPieces returns the most pieces that a worker has of one partition.
func mostPieces(partitions [][]Piece) int {
	most := 0
	for _, pieces := range partitions {
		of := make(map[keyrange.Worker]int)
		for _, p := range pieces {
			of[p.Worker]++
			most = max(most, of[p.Worker])
		}
	}
	return most
}

func owners(pieces []Piece) map[keyrange.Worker]bool {
	own := make(map[keyrange.Worker]bool)
	for _, p := range pieces {
		if p.Worker != 0 {
			own[p.Worker] = true
		}
	}
	return own
}

func nowOf(in *Input) [][]Piece {
	now := make([][]Piece, len(in.Partitions))
	for i := range in.Partitions {
		now[i] = in.Partitions[i].Now
	}
	return now
}

// moved counts the slots that have another worker than before.
func moved(before, after [][]Piece) uint64 {
	var n uint64
	for i := range after {
		b := before[i]
		for _, a := range after[i] {
			for len(b) > 0 && b[0].Range.Hi < a.Range.Lo {
				b = b[1:]
			}
			for _, x := range b {
				if x.Range.Lo > a.Range.Hi {
					break
				}
				if x.Worker != a.Worker {
					n += x.Range.Overlap(a.Range).Size()
				}
			}
		}
	}
	return n
}

// fullness returns the greatest number of slots that a worker has, by the mean.
func fullness(in *Input, out Output) float64 {
	var most uint64
	for _, n := range slotsOf(out.Partitions) {
		most = max(most, n)
	}
	return float64(most) * float64(len(in.Workers)) / float64(uint64(len(in.Partitions))*slots)
}

// requireSound checks what holds of each target, whatever the input: the dumb way.
func requireSound(t require.TestingT, in *Input, out Output, whole bool) {
	require.Len(t, out.Partitions, len(in.Partitions))
	byNumber := make(map[keyrange.Worker]*Worker)
	for i := range in.Workers {
		if w := &in.Workers[i]; byNumber[w.Worker] == nil && w.Worker != 0 {
			byNumber[w.Worker] = w
		}
	}
	for i, pieces := range out.Partitions {
		if wrong := unsound(in, byNumber, i, pieces, whole); wrong != "" {
			require.Fail(t, wrong, "partition %d: %v", i, pieces)
		}
	}
}

func unsound(in *Input, byNumber map[keyrange.Worker]*Worker, i int, pieces []Piece, whole bool) string {
	part := &in.Partitions[i]
	wholly := func(w keyrange.Worker) []Piece { return []Piece{{keyrange.Whole(), w}} }
	next := uint64(0)
	for j, p := range pieces {
		if uint64(p.Range.Lo) != next || p.Range.Empty() {
			return "pieces leave something out or lie one upon another"
		}
		next = uint64(p.Range.Hi) + 1
		if j > 0 && pieces[j-1].Worker == p.Worker {
			return "neighbours have the same worker"
		}
		w := byNumber[p.Worker]
		switch {
		case p.Worker == 0:
			for n, w := range byNumber {
				known := part.Topic >= 0 && part.Topic < len(in.Topics) && slices.Contains(w.Topics, part.Topic)
				if known && (whole || !w.Whole || !part.Shared || slices.Equal(part.Now, wholly(n))) {
					return "nobody has it, though somebody could"
				}
			}
		case w == nil:
			return "an unknown worker has it"
		case !slices.Contains(w.Topics, part.Topic):
			return "a worker that does not subscribe has it"
		case (whole || w.Whole) && p.Range != keyrange.Whole():
			return "it is not whole"
		case !whole && w.Whole && part.Shared && !slices.Equal(part.Now, wholly(p.Worker)):
			return "it is shared, and a plain member gets it"
		}
	}
	if next != slots {
		return "the last slots are left out"
	}
	if len(owners(pieces)) > max(1, in.MaxOwners) || len(pieces) > 256 {
		return "too many owners or pieces"
	}
	return ""
}

// someInput draws a group that is as a range group may leave it: what is held is held by somebody who exists or has
// gone, under pieces in order.
func someInput() *rapid.Generator[*Input] {
	return rapid.Custom(func(t *rapid.T) *Input {
		in := &Input{MaxOwners: rapid.SampledFrom([]int{1, 2, 3, 4, 32}).Draw(t, "most"), Take: rapid.Bool().Draw(t, "take")}
		topics := rapid.IntRange(1, 3).Draw(t, "topics")
		for i := range topics {
			in.Topics = append(in.Topics, fmt.Sprint("t", i))
		}
		workers := rapid.IntRange(0, 12).Draw(t, "workers")
		alike := rapid.Bool().Draw(t, "alike")
		plain := rapid.IntRange(0, 2).Draw(t, "plain")
		for i := range workers {
			w := Worker{Worker: keyrange.Worker(i + 1), Name: fmt.Sprint("w", i), Weight: rapid.Uint32Range(1, 4).Draw(t, "weight")}
			w.Whole = plain > 0 && rapid.IntRange(0, 2).Draw(t, "whole") < plain
			for topic := range topics {
				if alike || rapid.Bool().Draw(t, "subscribes") {
					w.Topics = append(w.Topics, topic)
				}
			}
			in.Workers = append(in.Workers, w)
		}
		for topic := range topics {
			for p := range rapid.IntRange(0, 6).Draw(t, "partitions") {
				part := Partition{Topic: topic, Partition: int32(p), Load: rapid.Uint64Range(0, 5).Draw(t, "load")}
				if rapid.IntRange(0, 3).Draw(t, "uneven") == 0 {
					part.Loads = rapid.SliceOfN(rapid.Uint64Range(0, 9), bins, bins).Draw(t, "loads")
					part.Load = 0
					for _, load := range part.Loads {
						part.Load += load
					}
				}
				part.Shared = rapid.IntRange(0, 4).Draw(t, "shared") == 0
				if rapid.Bool().Draw(t, "held") {
					part.Now = somePieces(workers+2).Draw(t, "now")
				}
				in.Partitions = append(in.Partitions, part)
			}
		}
		return in
	})
}

// somePieces draws pieces that cover all slots, of workers below a number.
func somePieces(workers int) *rapid.Generator[[]Piece] {
	return rapid.Custom(func(t *rapid.T) []Piece {
		cuts := rapid.SliceOfNDistinct(rapid.Uint32Range(1, 31), 0, 6, rapid.ID).Draw(t, "cuts")
		slices.Sort(cuts)
		var pieces []Piece
		lo := uint32(0)
		for _, cut := range append(cuts, 32) {
			w := keyrange.Worker(rapid.IntRange(0, workers).Draw(t, "worker"))
			hi := cut<<27 - 1
			if n := len(pieces); n > 0 && pieces[n-1].Worker == w {
				pieces[n-1].Range.Hi = hi
			} else {
				pieces = append(pieces, Piece{keyrange.Range{Lo: lo, Hi: hi}, w})
			}
			lo = hi + 1
		}
		return pieces
	})
}
