package consumer_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

var walks = flag.Uint64("walks", 60, "of TestAnyRequestsKeepTheInvariants")

// Package groupsim has clients that keep the rules. These keep none: they use one another's ids, epochs and protocols.
func TestAnyRequestsKeepTheInvariants(t *testing.T) {
	for seed := range *walks {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			w := newWorld(t, func(c *group.Config) {
				c.Consumer.Migration, c.Consumer.MaxSize = pick(r, kind.MigrateBoth, kind.MigrateBoth, kind.MigrateUpgrade), pick(r, 3, 100)
			})
			require.Equal(t, image.None, w.consumer("").Commit(-1, 0, 1, 2, 3))
			for range 200 {
				w.Hold = true
				w.anyRequest(r)
				w.anyOutcome(r)
				w.instancesAreUnique()
			}
			w.Release()
			w.Advance(10 * time.Minute)
			for req, label := range w.Labels {
				require.True(t, w.Answered[req], "request %d, %s", req, label)
			}
			require.Zero(t, w.Leader.Stats().Delayed)
		})
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (w *world) anyRequest(r *rand.Rand) {
	id, instance, generation := pick(r, "a", "b", "c"), pick(r, nil, nil, new("i"), new("j")), r.Int32N(5)
	if im := w.Leader.Image().Group("g"); im != nil && len(im.Members) > 0 && r.IntN(4) > 0 {
		m := pick(r, im.Members...)
		id, instance, generation = m.MemberID, pick(r, m.InstanceID, m.InstanceID, instance), im.Generation
		if im.IsConsumer() {
			generation = im.Consumer(id).Epoch
		} else if im.IsRange() {
			generation = im.Ranges.Member(id).Generation
		}
	}
	owned := []int32{r.Int32N(6) - 1, r.Int32N(4)}[:r.IntN(3)]
	c := &grouptest.Consumer{World: w.World, ID: id, Instance: instance, Epoch: generation}
	switch r.IntN(12) {
	case 0, 1:
		c.Send(epoch(0), full(), pick(r, topics("t"), topics(), regex("t", "t"), assignor("range")))
	case 2, 3, 4:
		c.Send(pick(r, epoch(generation), owns(owned...), full(owned...), topics("u"), leave, away))
	case 5, 6:
		joiner := w.classic(pick(r, "range", "range", "cooperative-sticky", image.RangeProtocol))
		joiner.id, joiner.instance = pick(r, "", id), instance
		j := joiner.joinEvent(owned...)
		if joiner.protocols[0] == image.RangeProtocol {
			j.Range = &event.RangeSubscription{Workers: []keyrange.DeclaredWorker{{ID: "w", Weight: 100}}}
		}
		w.Step(j)
	case 7:
		w.Step(event.Sync{
			Req: w.Request("sync"), Group: "g", MemberID: id, InstanceID: instance, Generation: generation,
			Assignments: []image.Assignment{{MemberID: id, Bytes: assignmentOf(owned...)}},
		})
	case 8:
		w.Step(event.Heartbeat{Req: w.Request("heartbeat"), Group: "g", MemberID: id, InstanceID: instance, Generation: generation})
	case 9, 10:
		w.Step(event.Leave{Req: w.Request("leave"), Group: "g", Members: []event.LeaveMember{{MemberID: id}}})
	default:
		w.Step(event.DescribeConsumers{Req: w.Request("describe"), Groups: []string{"g"}})
		w.Step(event.DeleteGroups{Req: w.Request("delete"), Groups: []string{"g"}})
	}
}

func (w *world) anyOutcome(r *rand.Rand) {
	roll := r.IntN(20)
	if roll < 7 {
		return
	}
	for _, late := range w.Lost {
		w.Apply(late)
	}
	switch w.Lost = nil; {
	case roll == 7:
		w.Failover(r.IntN(2) == 0)
	case len(w.Pending) == 0:
		w.Advance(pick(r, 0, time.Second, 20*time.Second))
	case roll < 10:
		w.Lost = []image.Record{w.FailNext()}[:r.IntN(2)]
	default:
		w.Land(w.Next())
	}
}

func (w *world) instancesAreUnique() {
	im := w.Leader.Image().Group("g")
	for i := 0; im != nil && i < len(im.Members); i++ {
		if instance := im.Members[i].InstanceID; instance != nil {
			require.Equal(w.T, i, im.InstanceIndex(*instance))
		}
	}
}
