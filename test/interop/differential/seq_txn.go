package differential

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A txnAdder adds a sequence that begins with a new producer and the name of a group.
type txnAdder func(name, rules string, run func(*Script, *producer, *Group))

// inVersions adds each sequence once for each of these versions of TxnOffsetCommit.
func inVersions(add adder, versions ...int16) txnAdder {
	return func(name, rules string, run func(*Script, *producer, *Group)) {
		for _, v := range versions {
			add(fmt.Sprintf("txn/%s/v%d", name, v), rules, only(keyTxnOffsetCommit), func(s *Script) {
				run(s, s.producer("p", v), s.Group("g", era(7+v%4))) // OffsetFetch v7 to v10 have require_stable
			})
		}
	}
}

// txnRequestSequences are the checks of a TxnOffsetCommit's topics and producer.
func txnRequestSequences(add txnAdder) {
	add("unknown topics", "T8 2.50", func(s *Script, p *producer, g *Group) {
		unknown := since[int16](p, 6, 3, 100)
		nosuch, beyond := commit{topic: "nosuch"}, commit{topic: "orders", partition: 9}
		r := p.request(g, nosuch, beyond)
		r.Group, r.ProducerID = "", 1<<40
		p.send(r).Want(unknown, 3)
		r.Topics = nil
		p.send(r).Want()
		r = p.request(g, commit{topic: "orders"}, nosuch)
		r.ProducerID = 1 << 40
		p.send(r).Want(unknown, 49)
		p.begin(g)
		p.send(p.request(g, commit{topic: "extra"}, nosuch, commit{topic: "orders", offset: 5}, beyond)).Want(unknown, 3, 0, 0)
		p.commit()
		g.wantStable(0, 5)
		g.Fetch(s.Conn("c"))
	})
	add("empty ids", "T9 2.50", func(_ *Script, p *producer, g *Group) {
		p.begin(g)
		r := p.request(g)
		r.Group = ""
		p.send(r).Want(24)
		r.TransactionalID = ""
		p.send(r).Want(24)
		r.Group = g.ID
		p.send(r).Want(42)
	})
	add("wrong producer", "T10 T13 2.50", func(s *Script, p *producer, g *Group) {
		other := s.producer("other", p.version)
		p.init(time.Minute) // so that an older epoch exists
		p.begin(g)
		for _, c := range []struct {
			name        string
			epoch, want int16
		}{{p.name + "?", p.epoch, 49}, {other.name, p.epoch, 49}, {p.name, p.epoch - 1, 47}, {p.name, p.epoch + 1, 47}} {
			r := p.request(g)
			r.TransactionalID, r.ProducerEpoch, r.Generation = c.name, c.epoch, 5
			p.send(r).Want(c.want)
		}
		g.Describe(s.Conn("c"))
	})
	add("while the transaction ends", "T10", func(_ *Script, p *producer, g *Group) {
		p.whileEnding(g, "51 from TxnOffsetCommit", func() kmsg.Request { return p.request(g) }, concurrent)
	})
	add("outside a transaction", "T11 T13 2.50", func(s *Script, p *producer, _ *Group) {
		g, other := s.groupIn(0), s.groupIn(1)
		refused := since[int16](p, 4, 48, 120)
		p.sendAs(g, 5, "", nil).Want(since(p, firstKIP890, refused, since[int16](p, 6, 22, 69)))
		p.stage(g, 0, 1)
		p.send(p.request(other)).Want(since(p, firstKIP890, refused, 0))
		late := p.request(g)
		p.commit()
		p.send(late).Want(since(p, firstKIP890, refused, 47))
		g.wantStable(0, 1)
		other.wantStable(0, since[int64](p, firstKIP890, -1, 7))
	})
	add("a wrong id in the second commit", "T12", func(_ *Script, p *producer, g *Group) {
		p.stage(g, 0, 1)
		r := p.request(g)
		r.TransactionalID += "?"
		p.send(r).Diverges("D14", "0", "49", patience)
	})
	add("metadata", "T16 1.20", func(s *Script, p *producer, g *Group) {
		p.begin(g)
		p.send(p.request(g,
			commit{"orders", 0, 1, new(strings.Repeat("é", 4096)), 3},
			commit{"orders", 1, 2, new(strings.Repeat("😀", 2049)), 3},
			commit{"orders", 2, 3, nil, -1},
		)).Want(0, 12, 0)
		g.wantStable(1, -1)
		p.commit()
		g.wantStable(0, 1)
		g.Fetch(s.Conn("c"))
	})
}

// txnMemberSequences are the checks of group and member. Below v3 a request names no member, and passes them all.
func txnMemberSequences(add txnAdder) {
	named := func(p *producer, code int16) int16 { return since(p, 3, 0, code) }
	add("missing group", "T13 T17 2.51", func(s *Script, p *producer, g *Group) {
		c := s.Conn("c")
		p.begin(g)
		p.sendAs(g, 0, "", nil).Want(named(p, since[int16](p, 6, 22, 69)))
		g.Describe(c)
		p.sendAs(g, -2, "stranger", nil).Want(0)
		p.abort()
		g.wantStable(0, -1)
		s.Check(g.Describe(c).State == "Empty", "the group is not Empty")
		g.List(c)
	})
	add("empty group", "T14 T17 2.51", func(s *Script, p *producer, g *Group) {
		g.CommitSimple(s.Conn("c"), "orders", 0, 1).Want(0)
		p.begin(g)
		p.sendAs(g, -1, "stranger", nil).Want(0)
		p.sendAs(g, 0, "stranger", nil).Want(named(p, 25))
		p.sendAs(g, 0, "", nil).Want(named(p, 25))
		p.commit()
		g.wantStable(0, 7)
	})
	add("group with members", "T15 T17 2.51 7.81", func(_ *Script, p *producer, g *Group) {
		m := g.Static("m", "instance")
		p.begin(g)
		m.Enter().Joined()
		p.sendAs(g, m.Gen, m.ID, m.Instance).Want(0) // CompletingRebalance
		g.SyncAll(m)
		p.sendAs(g, -1, "", nil).Want(0)
		p.sendAs(g, m.Gen, m.ID, nil).Want(0)
		p.sendAs(g, m.Gen, "stranger", nil).Want(named(p, 25))
		p.sendAs(g, m.Gen, "", nil).Want(named(p, 25))
		p.sendAs(g, m.Gen, m.ID, new("unknown")).Want(named(p, 25))
		p.sendAs(g, m.Gen, "stranger", m.Instance).Want(named(p, 82))
		p.sendAs(g, m.Gen+1, m.ID, nil).Want(named(p, 22))
		p.sendAs(g, -1, m.ID, nil).Want(named(p, 22))
		g.Member("second").Enter()
		g.Await("PreparingRebalance", 2)
		p.sendAs(g, m.Gen, m.ID, m.Instance).Want(0)
		p.commit()
		g.wantStable(0, 7)
	})
}

// stagedSequences are about what readers and other writers do to staged offsets.
func stagedSequences(add txnAdder) {
	add("require_stable", "T18 4.11 7.80", func(s *Script, p *producer, g *Group) {
		c, asked := s.Conn("c"), tp{"orders", []int32{0, 1, 2, 3}}
		g.CommitSimple(c, "orders", 0, 1).Want(0)
		c.Send(g.CommitAll(-1, "", nil, commit{"orders", 1, 2, new("committed"), 4})).Want(0)
		p.stage(g, 1, 10)
		p.stage(g, 2, 20)
		c.Send(g.stableRequest(asked)).Want(0, 0, 88, 88, 0)
		c.Send(g.stableRequest()).Want(0, 0, 88)
		c.Send(g.FetchRequest(asked)).Want(0)
		g.Fetch(c)
		p.commit()
		g.wantStable(2, 20)
		c.Send(g.stableRequest()).Want(0, 0, 0, 0)
	})
	add("the later commit wins", "T19 7.82", func(s *Script, p *producer, g *Group) {
		c, second := s.Conn("c"), s.producer("second", p.version)
		p.stage(g, 0, 10)
		g.CommitSimple(c, "orders", 0, 20).Want(0)
		g.CommitSimple(c, "orders", 1, 30).Want(0)
		p.stage(g, 1, 25)
		p.stage(g, 2, 100)
		second.stage(g, 2, 200)
		second.stage(g, 3, 1) // shows when the second producer's marker has been applied
		second.commit()
		g.wantStable(3, 1)
		c.Send(g.stableRequest()).Want(0, 88, 88, 88, 0)
		p.commit()
		g.wantStable(0, 20)
		g.wantStable(1, 25)
		g.wantStable(2, 200)
	})
	add("OffsetDelete", "T20 4.16", func(s *Script, p *producer, g *Group) {
		p.stage(g, 0, 1)
		p.stage(g, 1, 2)
		s.Conn("c").Send(g.DeleteOffsetsRequest(tp{"orders", []int32{0}})).Want(0)
		g.wantStable(0, -1)
		p.commit()
		g.wantStable(1, 2)
		g.wantStable(0, -1)
	})
	add("DeleteGroups", "T20 4.16", func(s *Script, p *producer, g *Group) {
		c, kept := s.Conn("c"), s.groupIn(g.partition())
		p.stage(g, 0, 1)
		p.stage(kept, 0, 2)
		c.Send(g.DeleteGroupsRequest(g.ID)).Want(0)
		p.commit()
		kept.wantStable(0, 2)
		g.wantStable(0, -1)
		g.Describe(c)
	})
}

// stagedExpirySequences need the frequent sweep of the profile Slow.
func stagedExpirySequences(add txnAdder) {
	add("a staged offset holds off expiry", "4.23", func(s *Script, p *producer, _ *Group) {
		c, g := s.Conn("c"), s.Group("g", 4) // the last OffsetCommit with a retention of its own
		p.stage(g, 0, 2)
		r := g.CommitAll(-1, "", nil, commit{topic: "orders"}, commit{topic: "orders", partition: 1})
		r.RetentionTimeMillis = 1
		c.Send(r).Want(0)
		s.until("the other offset to expire", func() bool { return !g.hasOffset(1) })
		s.Observe("the offset is kept", g.hasOffset(0), true)
		p.abort()
		g.awaitEarlyExpiry()
	})
}
