package protocol

import "github.com/coordinatord/coordinatord/group/image"

// The interfaces that Questioner replaces. The requests implement them by way of Question and Accept.

// TopicRequest is a [Request] that names topics, which have to be resolved before its event can be had.
//
// Deprecated: use [Questioner].
type TopicRequest interface {
	Request
	// Missing returns the names and ids that known lacks, and the names with a partition beyond the known count, as a topic may have
	// grown. Both are nil in the ordinary case.
	Missing(metadata Lookup) (names []string, ids []image.TopicID)
	// Resolve sorts the request's partitions into those that exist, which make up the event, and those that do not. It is called once,
	// before Event. absent is the error code for a partition that known lacks, as in Answer.Absent.
	Resolve(metadata Lookup, absent image.Code)
}

// SharedRequest is a [TopicRequest] that is read differently where its group is a range group.
//
// Deprecated: use [Questioner].
type SharedRequest interface {
	TopicRequest
	Group() string
	// Shared tells that the group is a range group. It is called before Missing, if at all.
	Shared()
}

// EndsRequest is a commit that may need log end offsets (event.Commit.Ends). Its methods are called after Resolve.
//
// Deprecated: use [Questioner].
type EndsRequest interface {
	SharedRequest
	// Partitions returns how many partitions the event has.
	Partitions() int
	// Reaches calls f for each partition of the event, with the highest offset that is committed there; for none where no
	// end is needed.
	Reaches(f func(topic string, id image.TopicID, partition int32, highestOffset int64))
	// SetEnds takes the ends in the order of Reaches.
	SetEnds(ends []int64)
}

// NamingRequest is a [TopicRequest] that depends on cached topic metadata, which may be stale: a name passes to a new topic when the
// old one is deleted and recreated.
//
// Deprecated: use [Questioner].
type NamingRequest interface {
	TopicRequest
	// Aged returns the names of the request that fresh is false for; nil for a request that goes by ids.
	Aged(fresh func(name string) bool) (names []string)
}

// FetchRequest is a [NamingRequest] that asks for committed offsets.
//
// Deprecated: use [Questioner].
type FetchRequest interface {
	NamingRequest
	// Whole returns the groups all of whose offsets are asked for.
	Whole() []string
}

func questionOf(r Questioner, isRange bool) *Question {
	q := new(Question)
	r.Question(q, func(string) bool { return isRange })
	return q
}

func (q *Question) staleNames(fresh func(name string) bool) (names []string) {
	for _, r := range q.Topics {
		if r.ID == noTopicID && !fresh(r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}

func (c *offsetCommit) Missing(metadata Lookup) ([]string, []image.TopicID) {
	return questionOf(c, c.inRangeGroup).Missing(metadata)
}

func (c *offsetCommit) Resolve(metadata Lookup, absent image.Code) {
	c.Accept(Answer{Topics: metadata, Absent: absent})
}

func (c *offsetCommit) Aged(fresh func(name string) bool) []string {
	return questionOf(c, c.inRangeGroup).staleNames(fresh)
}

func (c *offsetCommit) Group() string { return c.msg.Group }

func (c *offsetCommit) Shared() { c.inRangeGroup = true }

func (c *offsetCommit) SetEnds(ends []int64) { c.ev.Ends = ends }

func (c *offsetCommit) Partitions() int { return c.partitionCount() }

func (c *offsetCommit) Reaches(f func(topic string, id image.TopicID, partition int32, highestOffset int64)) {
	if !c.inRangeGroup {
		return
	}
	offsets := c.highestOffsets()
	for _, t := range c.ev.Topics {
		for _, p := range t.Partitions {
			f(t.Name, t.ID, p.Partition, offsets[0])
			offsets = offsets[1:]
		}
	}
}

func (c *compactCommit) Missing(metadata Lookup) ([]string, []image.TopicID) {
	return questionOf(c, c.inRangeGroup).Missing(metadata)
}

func (c *compactCommit) Resolve(metadata Lookup, absent image.Code) {
	c.Accept(Answer{Topics: metadata, Absent: absent})
}

func (f *offsetFetch) Missing(metadata Lookup) ([]string, []image.TopicID) {
	return questionOf(f, false).Missing(metadata)
}

func (f *offsetFetch) Resolve(metadata Lookup, absent image.Code) {
	f.Accept(Answer{Topics: metadata, Absent: absent})
}

func (f *offsetFetch) Aged(fresh func(name string) bool) []string {
	return questionOf(f, false).staleNames(fresh)
}

func (f *offsetFetch) Whole() []string { return questionOf(f, false).WholeGroups }

func (j *joinGroup) Missing(metadata Lookup) ([]string, []image.TopicID) {
	return questionOf(j, j.inRangeGroup).Missing(metadata)
}

func (j *joinGroup) Resolve(metadata Lookup, absent image.Code) {
	j.Accept(Answer{Topics: metadata, Absent: absent})
}

func (j *joinGroup) Aged(fresh func(name string) bool) []string {
	return questionOf(j, j.inRangeGroup).staleNames(fresh)
}

func (j *joinGroup) Group() string { return j.ev.Group }

func (j *joinGroup) Shared() { j.inRangeGroup = true }

func (d *offsetDelete) Missing(metadata Lookup) ([]string, []image.TopicID) {
	return questionOf(d, false).Missing(metadata)
}

func (d *offsetDelete) Resolve(metadata Lookup, absent image.Code) {
	d.Accept(Answer{Topics: metadata, Absent: absent})
}
