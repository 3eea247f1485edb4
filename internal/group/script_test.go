package group_test

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// script is a world whose clients are lines of text.
type script struct{ *grouptest.World }

// command plays one line.
func (w script) command(line string) {
	a := parse(w.T, line)
	switch a.words[0] {
	case "join":
		w.Step(w.joinOf(a))
	case "sync":
		w.Step(w.syncOf(a))
	case "hb":
		w.Step(event.Heartbeat{Req: w.Request(a.word(1)), Group: a.text("g", "g"), MemberID: a.text("id", ""), InstanceID: a.optional("inst"), Generation: int32(a.number("gen", 1))})
	case "leave":
		l := event.Leave{Req: w.Request(a.word(1)), Version: int16(a.number("v", 5)), Group: a.text("g", "g")}
		for _, m := range a.list("m") {
			lm := event.LeaveMember{}
			id, inst, ok := strings.Cut(m, "/")
			if lm.MemberID = id; ok {
				lm.InstanceID = &inst
			}
			l.Members = append(l.Members, lm)
		}
		w.Step(l)
	case "commit":
		w.Step(w.commitOf(a))
	case "stage":
		w.Step(w.txnCommitOf(a))
	case "marker":
		w.marker(a)
	case "fetch":
		w.Step(w.fetchOf(a))
	case "delete-offsets":
		w.Step(event.DeleteOffsets{Req: w.Request(a.word(1)), Group: a.text("g", "g"), Topics: setsOf(w.T, a.words[2:])})
	case "describe":
		w.Step(event.Describe{Req: w.Request(a.word(1)), Version: int16(a.number("v", 6)), Groups: strings.Split(a.text("g", "g"), ",")})
	case "list":
		w.Step(event.List{Req: w.Request(a.word(1)), States: a.list("states"), Types: a.list("types")})
	case "delete":
		w.Step(event.DeleteGroups{Req: w.Request(a.word(1)), Groups: strings.Split(a.text("g", "g"), ",")})
	case "seen":
		w.Step(event.TopicSeen{Name: a.word(1), ID: topicID(a.number("id", 0)), Partitions: int32(a.number("n", 1))})
	case "gone":
		w.Step(event.TopicGone{Name: a.word(1), ID: topicID(a.number("id", 0))})
	default:
		w.control(a)
	}
}

// control plays a line that is not a request.
func (w script) control(a args) {
	switch a.words[0] {
	case "tick":
		d, err := time.ParseDuration(a.word(1))
		require.NoError(w.T, err)
		w.Advance(d)
	case "hold":
		w.Hold = true
	case "land": // the oldest so many; all when no number is given
		n := len(w.Pending)
		if len(a.words) > 1 {
			n, _ = strconv.Atoi(a.words[1])
		} else {
			w.Hold = false
		}
		for range n {
			require.NotEmpty(w.T, w.Pending)
			p := w.Pending[0]
			w.Pending = w.Pending[1:]
			w.Land(p)
		}
	case "fail":
		n, err := strconv.Atoi(a.word(1))
		require.NoError(w.T, err)
		require.NotEmpty(w.T, w.Pending)
		p := w.Pending[0]
		w.Pending = w.Pending[1:]
		w.Lost = append(w.Lost, p.Record)
		w.Step(event.ProposalFailed{Token: p.Token, Err: image.Code(n)})
	case "late": // a proposal that was reported as failed is committed after all
		require.NotEmpty(w.T, w.Lost)
		last := w.Lost[len(w.Lost)-1]
		w.Lost = w.Lost[:len(w.Lost)-1]
		fmt.Fprintf(&w.Out, "late %s stale=%t\n", grouptest.FormatRecord(last), w.Apply(last).Stale)
	case "resign":
		w.TakeEffects(w.Leader.Resign())
		w.Pending = nil
	case "lead":
		w.TakeEffects(w.Leader.Lead(w.Now))
	case "failover":
		w.Failover(len(a.words) > 1 && a.words[1] == "committed")
	case "restart": // from what the materialised copy holds
		w.TakeEffects(w.Leader.Resign())
		copied := make(grouptest.Copy)
		w.Leader.Image().MarkAllDirty()
		grouptest.Materialise(w.Leader, copied)
		w.Leader = grouptest.Rebuilt(copied, w.Config)
		require.Equal(w.T, w.Replica.Hash(), w.Leader.Hash())
		w.TakeEffects(w.Leader.Lead(w.Now))
	case "max-size":
		w.Leader.Config().MaxSize, w.Replica.Config().MaxSize = a.number("n", 0), a.number("n", 0)
	case "notices":
		w.Notices = a.word(1) == "on"
	case "unanswered":
		n := 0
		for id := range w.Labels {
			if !w.Answered[id] {
				n++
			}
		}
		require.Equal(w.T, n, w.Leader.Stats().Delayed)
		fmt.Fprintf(&w.Out, "unanswered %d\n", n)
	case "stats":
		s := w.Leader.Stats()
		fmt.Fprintf(&w.Out, "groups=%d members=%d offsets=%d delayed=%d states=%v\n", s.Groups, s.Members, s.Offsets, s.Delayed, s.GroupsByState)
	case "held":
		w.Leader.Image().HeldTopics(func(name string, id image.TopicID) { fmt.Fprintf(&w.Out, "held %s id=%d\n", name, id[15]) })
	case "topics":
		w.Leader.Image().Topics(func(name string, id image.TopicID, n int32) {
			fmt.Fprintf(&w.Out, "topic %s id=%d partitions=%d\n", name, id[15], n)
		})
	default:
		w.T.Fatalf("unknown command %q", a.words[0])
	}
}

func topicID(n int) image.TopicID {
	var id image.TopicID
	id[15] = byte(n)
	return id
}

func (w script) joinOf(a args) event.Join {
	if _, ok := a.named["id"]; !ok {
		w.Fresh++ // so that the first client's member id ends in 1, the second's in 2
	}
	j := event.Join{
		Req: w.Request(a.word(1)), Version: int16(a.number("v", 9)), Group: a.text("g", "g"),
		MemberID: a.text("id", ""), InstanceID: a.optional("inst"),
		Client:         image.Client{ID: a.text("client", a.word(1)), Host: a.text("host", "/127.0.0.1")},
		SessionTimeout: a.duration("session", 10*time.Second), RebalanceTimeout: a.duration("rebalance", time.Minute),
		ProtocolType: a.text("type", "consumer"), Reason: a.text("reason", ""), FreshID: strconv.Itoa(w.Fresh),
	}
	for p := range strings.SplitSeq(a.text("p", "range:x"), ",") {
		if p == "" {
			continue
		}
		name, metadata, _ := strings.Cut(p, ":")
		proto := image.Protocol{Name: name, Metadata: []byte(metadata)}
		if topics, ok := strings.CutPrefix(metadata, "sub/"); ok {
			proto.Metadata = grouptest.Subscription(1, strings.Split(topics, "+")...)
		}
		j.Protocols = append(j.Protocols, proto)
	}
	return j
}

func (w script) syncOf(a args) event.Sync {
	s := event.Sync{
		Req: w.Request(a.word(1)), Version: int16(a.number("v", 5)), Group: a.text("g", "g"),
		MemberID: a.text("id", ""), InstanceID: a.optional("inst"), Generation: int32(a.number("gen", 1)),
	}
	if s.Version >= 5 {
		protocolType, name := a.text("type", "consumer"), a.text("name", "range")
		s.ProtocolType, s.ProtocolName = &protocolType, &name
		if protocolType == "null" {
			s.ProtocolType = nil
		}
		if name == "null" {
			s.ProtocolName = nil
		}
	}
	for _, as := range a.list("a") {
		id, b, _ := strings.Cut(as, ":")
		s.Assignments = append(s.Assignments, image.Assignment{MemberID: id, Bytes: []byte(b)})
	}
	return s
}

// commitOf reads words like orders:3=17, orders:3=17@5 (leader epoch) and orders:3=17@5#metadata.
func (w script) commitOf(a args) *event.Commit {
	c := &event.Commit{
		Req: w.Request(a.word(1)), Version: int16(a.number("v", 9)), Group: a.text("g", "g"),
		MemberID: a.text("id", ""), InstanceID: a.optional("inst"), Generation: int32(a.number("gen", 1)),
		Retention: a.duration("retention", -time.Millisecond),
	}
	for _, word := range a.list("o") {
		topic, rest, _ := strings.Cut(word, ":")
		partition, rest, _ := strings.Cut(rest, "/")
		rest, metadata, _ := strings.Cut(rest, "#")
		offset, epoch, hasEpoch := strings.Cut(rest, "@")
		p := image.OffsetPartition{LeaderEpoch: -1, Metadata: metadataOf(w.T, metadata)}
		p.Partition = int32(mustInt(w.T, partition))
		p.Offset = mustInt(w.T, offset)
		if hasEpoch {
			p.LeaderEpoch = int32(mustInt(w.T, epoch))
		}
		if n := len(c.Topics); n == 0 || c.Topics[n-1].Name != topic {
			c.Topics = append(c.Topics, image.OffsetTopic{Name: topic, ID: topicID(a.number("tid", 0))})
		}
		last := &c.Topics[len(c.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return c
}

// metadataOf reads text, or a length and a character to repeat: 4097*x.
func metadataOf(t testing.TB, s string) string {
	if n, c, ok := strings.Cut(s, "*"); ok {
		return strings.Repeat(c, int(mustInt(t, n)))
	}
	if b, ok := strings.CutPrefix(s, "base64/"); ok {
		raw, err := base64.RawStdEncoding.DecodeString(b)
		require.NoError(t, err)
		return string(raw)
	}
	return s
}

func mustInt(t testing.TB, s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	require.NoError(t, err)
	return n
}

// fetchOf reads words like orders:0+1+2; "all" asks for all that is there, and groups are separated by slashes.
func (w script) fetchOf(a args) event.Fetch {
	f := event.Fetch{Req: w.Request(a.word(1))}
	one := event.FetchGroup{Group: a.text("g", "g"), MemberEpoch: -1}
	for i := 2; i < len(a.words); i++ {
		switch a.words[i] {
		case "all":
			one.All = true
		case "stable":
			f.RequireStable = true
		case "/":
			f.Groups = append(f.Groups, one)
			one = event.FetchGroup{Group: a.words[i+1], MemberEpoch: -1}
			i++
		default:
			one.Topics = append(one.Topics, setsOf(w.T, a.words[i:i+1])...)
		}
	}
	f.Groups = append(f.Groups, one)
	return f
}

func setsOf(t testing.TB, words []string) []image.PartitionSet {
	var sets []image.PartitionSet
	for _, word := range words {
		topic, list, _ := strings.Cut(word, ":")
		set := image.PartitionSet{Topic: topic}
		for p := range strings.SplitSeq(list, "+") {
			if p != "" {
				set.Partitions = append(set.Partitions, int32(mustInt(t, p)))
			}
		}
		sets = append(sets, set)
	}
	return sets
}
