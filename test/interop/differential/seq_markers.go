package differential

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// markerSequences hold Kafka to the facts about markers on which the daemon relies.
func markerSequences(add txnAdder) {
	add("a marker without offsets", "T1", func(s *Script, p *producer, g *Group) {
		s.must(p.addRequest(g))
		p.commit()
		p.wantMarkers(g, since(p, firstKIP890, "commit@0", "commit@1"))
	})
	add("EndTxn is answered first", "T3", func(_ *Script, p *producer, g *Group) {
		p.whileEnding(g, "PrepareCommit after EndTxn", p.describeRequest, func(r kmsg.Response) bool {
			return r.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State == "PrepareCommit"
		})
	})
	add("two groups", "T4", func(s *Script, p *producer, _ *Group) {
		groups := []*Group{s.groupIn(1), s.groupIn(3)}
		for i, g := range groups {
			p.stage(g, 0, int64(i))
		}
		for _, t := range p.describe().Topics {
			s.Observe("the partitions of "+t.Topic, slices.Sorted(slices.Values(t.Partitions)), "[1 3]")
		}
		p.commit()
		for i, g := range groups {
			p.wantMarkers(g, since(p, firstKIP890, "commit@0", "commit@1"))
			g.wantStable(0, int64(i))
		}
		p.wantMarkers(s.groupIn(2), "")
	})
	add("commit, abort, fence", "T1 T5 1.20 4.15 7.82", func(_ *Script, p *producer, g *Group) {
		p.stage(g, 0, 1)
		p.commit()
		p.stage(g, 0, 2)
		p.abort()
		g.wantStable(0, 1)
		p.stage(g, 0, 3)
		p.init(time.Minute)
		g.wantStable(0, 1)
		p.wantMarkers(g, since(p, firstKIP890, "commit@0 abort@0 abort@1", "commit@1 abort@2 abort@3"))
	})
	add("timeout", "T5 T6", func(s *Script, p *producer, g *Group) {
		const timeout = 3 * time.Second
		p.init(timeout)
		start := time.Now()
		p.stage(g, 0, 1)
		s.OnTime(start, timeout)
		g.wantStable(0, -1)
		p.await("CompleteAbort")
		p.wantMarkers(g, "abort@2")
		s.Observe("EndTxn", codes(s.retry(p.endRequest(true)))[0], since(p, firstKIP890, 90, 48))
		s.Observe("AddOffsetsToTxn", codes(s.retry(p.addRequest(g)))[0], 90)
		p.send(p.request(g)).Want(47)
	})
	add("the next transaction waits for the markers", "T7", func(s *Script, p *producer, g *Group) {
		ended := p.whileEnding(g, "51 from AddOffsetsToTxn", func() kmsg.Request { return p.addRequest(g) }, concurrent)
		s.must(p.addRequest(g))
		s.Observe("missing markers", ended-len(s.markers(g.partition(), p.id)), 0)
	})
}

func concurrent(r kmsg.Response) bool { return codes(r)[0] == 51 }

// freshSequences need the profile Fresh.
func freshSequences(add adder) {
	add("txn/no marker without the offsets topic", "T2", only(keyTxnOffsetCommit), func(s *Script) {
		p, g := s.producer("p", 4), s.groupIn(0)
		p.stage(g, 0, 1)
		p.commit()
		g.wantStable(0, 1)
		p.wantMarkers(g, "commit@0")
		s.Observe("the markers of the early transaction", s.markers(0, s.target.earlyProducer), "[]")
	})
	add("txn/versions offered by default", "1.20", nil, func(s *Script) {
		newest, err := s.target.newestTxnCommit()
		if err != nil {
			s.stop("%v", err)
		}
		s.Observe("the newest TxnOffsetCommit", strconv.Itoa(int(newest)), "6")
	})
}
