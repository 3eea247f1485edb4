package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicIDs is the first version of OffsetCommit and OffsetFetch that names topics by their ids.
const topicIDs = 10

// topicRef identifies a topic by name or by id.
type topicRef struct {
	name string
	id   [16]byte
}

// refs returns the error code for each topic of a request. An unknown id gets UNKNOWN_TOPIC_ID regardless of ACLs.
func (d decider) refs(topics []topicRef, byID bool) (codes []int16, retry int16, err error) {
	codes = make([]int16, len(topics))
	names := make([]string, 0, len(topics))
	at := make([]int, 0, len(topics))
	for i, t := range topics {
		name := t.name
		if byID {
			var exists Verdict
			switch name, exists = d.authorizer.TopicName(t.id); exists {
			case Allowed:
			case Denied:
				codes[i] = codeUnknownTopicID
				continue
			case Unknown, Hidden:
				return codes, d.rule.Retry, nil
			}
		}
		names, at = append(names, name), append(at, i)
	}
	checked, retry, err := d.topics(names)
	for i, code := range checked {
		codes[at[i]] = code
	}
	return codes, retry, err
}

func (d decider) offsetCommit(req *kmsg.OffsetCommitRequest) (Decision, error) {
	code, err := d.group(req.Group)
	if err != nil {
		return Decision{}, err
	}
	topics := make([]topicRef, len(req.Topics))
	for i := range req.Topics {
		topics[i] = topicRef{req.Topics[i].Topic, req.Topics[i].TopicID}
	}
	var codes []int16
	if code == 0 {
		if codes, code, err = d.refs(topics, req.Version >= topicIDs); err != nil || code == 0 && countAllowed(codes) == len(codes) {
			return Decision{}, err
		}
	}
	var refused []kmsg.OffsetCommitResponseTopic
	remaining := *req
	remaining.Topics = nil
	for i := range req.Topics {
		t := &req.Topics[i]
		of := code
		if of == 0 {
			of = codes[i]
		}
		if of == 0 {
			remaining.Topics = append(remaining.Topics, *t)
			continue
		}
		out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for j := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: t.Partitions[j].Partition, ErrorCode: of})
		}
		refused = append(refused, out)
	}
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	resp.Topics = refused
	if remaining.Topics == nil {
		return Decision{Resp: resp}, nil
	}
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.OffsetCommitResponse)
		out.Topics = mergeRefused(topics, refused, out.Topics, func(t *kmsg.OffsetCommitResponseTopic) (topicRef, bool) {
			return topicRef{t.Topic, t.TopicID}, len(t.Partitions) > 0 && refusedEarly(t.Partitions[0].ErrorCode)
		})
		return out, nil
	}}, nil
}

// refusedEarly reports whether a partition failed before the request reached the group.
func refusedEarly(code int16) bool { return code == codeUnknownTopic || code == codeUnknownTopicID }

// mergeRefused merges denied topics into a response in Kafka's order: all topics that failed before the request reached the group come
// first, in request order. partial may begin with such topics of its own.
func mergeRefused[T any](order []topicRef, refused, partial []T, refOf func(*T) (topicRef, bool)) []T {
	out := make([]T, 0, len(refused)+len(partial))
	for _, of := range order {
		if len(refused) > 0 {
			if ref, _ := refOf(&refused[0]); ref == of {
				out, refused = append(out, refused[0]), refused[1:]
				continue
			}
		}
		if len(partial) > 0 {
			if ref, first := refOf(&partial[0]); ref == of && first {
				out, partial = append(out, partial[0]), partial[1:]
			}
		}
	}
	return append(append(out, refused...), partial...)
}

func (d decider) offsetDelete(req *kmsg.OffsetDeleteRequest) (Decision, error) {
	resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
	code, err := d.group(req.Group)
	if err != nil {
		return Decision{}, err
	}
	topics := make([]topicRef, len(req.Topics))
	for i := range req.Topics {
		topics[i] = topicRef{name: req.Topics[i].Topic}
	}
	var codes []int16
	if code == 0 {
		if codes, code, err = d.refs(topics, false); err != nil || code == 0 && countAllowed(codes) == len(codes) {
			return Decision{}, err
		}
	}
	if code != 0 {
		resp.ErrorCode = code
		return Decision{Resp: resp}, nil
	}
	remaining := *req
	remaining.Topics = nil
	for i := range req.Topics {
		t := &req.Topics[i]
		if codes[i] == 0 {
			remaining.Topics = append(remaining.Topics, *t)
			continue
		}
		out := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for j := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: t.Partitions[j].Partition, ErrorCode: codes[i]})
		}
		resp.Topics = append(resp.Topics, out)
	}
	// Served even if no topic remains: an error of the group takes precedence over denied topics.
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.OffsetDeleteResponse)
		if out.ErrorCode == 0 {
			out.Topics = mergeRefused(topics, resp.Topics, out.Topics, func(t *kmsg.OffsetDeleteResponseTopic) (topicRef, bool) {
				return topicRef{name: t.Topic}, len(t.Partitions) > 0 && refusedEarly(t.Partitions[0].ErrorCode)
			})
		}
		return out, nil
	}}, nil
}

// offsetFetch authorizes the versions for a single group, which have no topic ids.
func (d decider) offsetFetch(req *kmsg.OffsetFetchRequest) (Decision, error) {
	many := *req
	many.Version = 8 // the newest that has names
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = req.Group
	if req.Topics != nil {
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics))
		for i := range req.Topics {
			g.Topics[i].Topic, g.Topics[i].Partitions = req.Topics[i].Topic, req.Topics[i].Partitions
		}
	}
	many.Groups = []kmsg.OffsetFetchRequestGroup{g}
	f, err := d.fetchGroup(&many, &g)
	if err != nil || f.unchanged() {
		return Decision{}, err
	}
	resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
	if f.code != 0 {
		if req.Version >= 2 {
			resp.ErrorCode = f.code
			return Decision{Resp: resp}, nil
		}
		f.refuse(g.Topics, f.code)
	}
	for i := range f.refused {
		resp.Topics = append(resp.Topics, singleGroupTopic(&f.refused[i]))
	}
	if f.code != 0 || len(f.remaining) == 0 && req.Topics != nil {
		return Decision{Resp: resp}, nil
	}
	remaining := *req
	if req.Topics != nil {
		remaining.Topics = nil
		for _, i := range f.remaining {
			remaining.Topics = append(remaining.Topics, req.Topics[i])
		}
	}
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.OffsetFetchResponse)
		if out.ErrorCode != 0 {
			return out, nil
		}
		if req.Topics != nil {
			out.Topics = append(out.Topics, resp.Topics...)
			return out, nil
		}
		names := make([]topicRef, len(out.Topics))
		for i := range out.Topics {
			names[i].name = out.Topics[i].Topic
		}
		hidden, code, err := d.hidden(names, false)
		if code != 0 {
			resp.ErrorCode = code
			return resp, err
		}
		out.Topics = without(out.Topics, hidden)
		return out, err
	}}, nil
}

func singleGroupTopic(t *kmsg.OffsetFetchResponseGroupTopic) kmsg.OffsetFetchResponseTopic {
	out := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
	for i := range t.Partitions {
		p := kmsg.NewOffsetFetchResponseTopicPartition()
		from := &t.Partitions[i]
		p.Partition = from.Partition
		p.Offset = from.Offset
		p.Metadata = from.Metadata
		p.ErrorCode = from.ErrorCode
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// fetchDecision is the decision on one group of an OffsetFetch.
type fetchDecision struct {
	code      int16                                // the error code for the whole group
	refused   []kmsg.OffsetFetchResponseGroupTopic // requested topics that are denied
	remaining []int                                // indexes of the other requested topics
	all       bool                                 // all topics are requested, so they are checked in the response
}

func (f *fetchDecision) unchanged() bool { return f.code == 0 && f.refused == nil && !f.all }

// refuse builds the response entries of the topics whose code is not 0. The last code also applies to all further topics.
func (f *fetchDecision) refuse(topics []kmsg.OffsetFetchRequestGroupTopic, codes ...int16) {
	for i := range topics {
		code := codes[min(i, len(codes)-1)]
		if code == 0 {
			f.remaining = append(f.remaining, i)
			continue
		}
		t := kmsg.OffsetFetchResponseGroupTopic{Topic: topics[i].Topic, TopicID: topics[i].TopicID}
		for _, partition := range topics[i].Partitions {
			p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			p.Partition = partition
			p.Offset = -1
			p.Metadata = new(string)
			p.ErrorCode = code
			t.Partitions = append(t.Partitions, p)
		}
		f.refused = append(f.refused, t)
	}
}

func (d decider) fetchGroup(req *kmsg.OffsetFetchRequest, g *kmsg.OffsetFetchRequestGroup) (f fetchDecision, err error) {
	f.code, err = d.group(g.Group)
	if err != nil || f.code != 0 {
		return f, err
	}
	if g.Topics == nil {
		f.all = true
		return f, nil
	}
	topics := make([]topicRef, len(g.Topics))
	for i := range g.Topics {
		topics[i] = topicRef{g.Topics[i].Topic, g.Topics[i].TopicID}
	}
	codes, retry, err := d.refs(topics, req.Version >= topicIDs)
	if err != nil || retry != 0 {
		f.code = retry
		return f, err
	}
	if len(codes) > 0 {
		f.refuse(g.Topics, codes...)
	}
	return f, nil
}

// hidden reports which topics of a response the client may not describe.
func (d decider) hidden(topics []topicRef, byID bool) (hidden []bool, retry int16, err error) {
	codes, retry, err := d.refs(topics, byID)
	hidden = make([]bool, len(topics))
	for i, code := range codes {
		hidden[i] = code != 0
	}
	return hidden, retry, err
}

func without[T any](all []T, hidden []bool) []T {
	kept := all[:0]
	for i := range all {
		if !hidden[i] {
			kept = append(kept, all[i])
		}
	}
	return kept
}

// offsetFetchMany authorizes the versions for several groups. The response keeps their order.
func (d decider) offsetFetchMany(req *kmsg.OffsetFetchRequest) (Decision, error) {
	decided := make([]fetchDecision, len(req.Groups))
	whole := true
	remaining := *req
	remaining.Groups = nil
	for i := range req.Groups {
		g := req.Groups[i]
		f, err := d.fetchGroup(req, &g)
		if err != nil {
			return Decision{}, err
		}
		decided[i] = f
		whole = whole && f.unchanged()
		if f.code != 0 || f.refused != nil && len(f.remaining) == 0 {
			continue
		}
		if f.refused != nil {
			named := g.Topics
			g.Topics = nil
			for _, at := range f.remaining {
				g.Topics = append(g.Topics, named[at])
			}
		}
		remaining.Groups = append(remaining.Groups, g)
	}
	if whole {
		return Decision{}, nil
	}
	finish := func(partial kmsg.Response) (kmsg.Response, error) {
		return d.finishFetch(req, decided, partial.(*kmsg.OffsetFetchResponse))
	}
	if remaining.Groups == nil {
		resp, err := finish(req.ResponseKind())
		return Decision{Resp: resp}, err
	}
	return Decision{Remaining: &remaining, Finish: finish}, nil
}

func (d decider) finishFetch(req *kmsg.OffsetFetchRequest, decided []fetchDecision, partial *kmsg.OffsetFetchResponse) (kmsg.Response, error) {
	left := partial.Groups
	partial.Groups = make([]kmsg.OffsetFetchResponseGroup, 0, len(req.Groups))
	for i := range decided {
		f := &decided[i]
		g := kmsg.NewOffsetFetchResponseGroup()
		g.Group, g.ErrorCode = req.Groups[i].Group, f.code
		if f.code == 0 && (f.refused == nil || len(f.remaining) > 0) && len(left) > 0 {
			g, left = left[0], left[1:]
		}
		if f.all && g.ErrorCode == 0 {
			topics := make([]topicRef, len(g.Topics))
			for j := range g.Topics {
				topics[j] = topicRef{g.Topics[j].Topic, g.Topics[j].TopicID}
			}
			hidden, retry, err := d.hidden(topics, req.Version >= topicIDs)
			if err != nil {
				return nil, err
			}
			g.Topics = without(g.Topics, hidden)
			if retry != 0 {
				g.Topics, g.ErrorCode = nil, retry
			}
		}
		if g.ErrorCode == 0 {
			g.Topics = append(slices.Clip(g.Topics), f.refused...)
		}
		partial.Groups = append(partial.Groups, g)
	}
	return partial, nil
}
