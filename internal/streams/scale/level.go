package scale

import (
	"cmp"
	"slices"
)

// After a growth the keys of a real partition go to other tasks. No record is repeated or skipped only if all its tasks are level: they
// have processed the same part of the log. Until then that partition is divided as before, and the others do not wait for it.

// Level is the offset at which the tasks of a real partition meet.
type Level struct {
	Partition   int32 `json:"partition"`
	FormerCount int32 `json:"former_count"` // the topic's partition count by which it is still divided
	End         int64 `json:"end"`          // no task gets a record from here on
}

// LevelOf returns the level of a real partition, or nil.
func (in Input) LevelOf(partition int32) *Level {
	i, ok := slices.BinarySearchFunc(in.Levels, partition, func(l Level, p int32) int { return cmp.Compare(l.Partition, p) })
	if !ok {
		return nil
	}
	return &in.Levels[i]
}

func (in Input) formerCounts() map[int32]int32 {
	if !in.Levelling() {
		return nil
	}
	counts := make(map[int32]int32, len(in.Levels))
	for _, l := range in.Levels {
		counts[l.Partition] = l.FormerCount
	}
	return counts
}

func (in Input) levelsValid() bool {
	previous := int32(-1)
	for _, l := range in.Levels {
		if l.Partition <= previous || l.Partition >= l.FormerCount || l.FormerCount >= in.Partitions || l.End < 0 {
			return false
		}
		previous = l.Partition
	}
	return true
}

// Follow returns the input at its topic's present size, with the levels that its tasks have yet to reach. The offsets are those of the input
// at a factor of the application. start returns the offset at which a task without a commit has begun to read, or -1.
func (in Input) Follow(partitions, factor int32, offsets []Offset, start func(task int32) int64) Input {
	committed := slices.Repeat([]int64{-1}, int(in.Tasks(factor)))
	for _, o := range offsets {
		if o.Partition >= 0 && int(o.Partition) < len(committed) {
			committed[o.Partition] = o.Offset
		}
	}
	next, grown := in, partitions > in.Partitions
	next.Levels = nil
	if grown {
		next.Partitions = partitions
		next.Growths++
	}
	for p := range in.Partitions {
		level, tasks := in.LevelOf(p), in.Virtual([]int32{p}, factor)
		low, high := committed[p], committed[p]
		for _, task := range tasks {
			low, high = min(low, committed[task]), max(high, committed[task])
		}
		behind := func(task int32) bool { // an offset beyond the end has passed only the records of other tasks
			return committed[task] < level.End && (committed[task] >= 0 || start(task) < level.End)
		}
		switch {
		case low == high:
		case level == nil && grown:
			next.Levels = append(next.Levels, Level{p, in.Partitions, max(high, 0)})
		case level != nil && slices.ContainsFunc(tasks, behind):
			next.Levels = append(next.Levels, *level)
		}
	}
	return next
}

// LevellingNote says why tasks wait at their levels, and which commands show the obstacle.
func (a *App) LevellingNote() string {
	return "an input has grown, and in some partitions the tasks wait until the slowest has committed the offset of the foremost; " +
		"that needs every daemon (coordinatord cluster members), and coordinatord groups describe " + a.Name + " shows the lag"
}
