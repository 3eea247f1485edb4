package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/load"
)

// The shape of the heartbeat load.
const (
	heartbeatConns    = 16
	heartbeatGroups   = 256
	heartbeatInFlight = 4
)

// heartbeats compares Heartbeat on groups of one member each.
func heartbeats(ctx context.Context, e *env) error {
	return compareHeartbeats(ctx, e, "Heartbeat", 4, load.CheckHeartbeat, func(c *load.Conn, group string) (memberBeats, error) {
		m := &load.Member{Group: group}
		err := m.JoinAlone(c)
		return memberBeats{m.HeartbeatRequest(), m.HeartbeatRequest()}, err
	})
}

// memberBeats are a member's first heartbeat on a connection, and its later ones.
type memberBeats struct{ first, later kmsg.Request }

// joinAlone forms a group of one member.
type joinAlone func(c *load.Conn, group string) (memberBeats, error)

// compareHeartbeats adds the rows of one heartbeat API, from rounds of that many seconds.
func compareHeartbeats(ctx context.Context, e *env, api string, seconds int, check func(kmsg.Response) error, join joinAlone) error {
	d, err := e.daemon(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	sides := map[string]string{"kafka": e.kafka, "ours": d.Bootstrap}
	sources := map[string][]load.Source{}
	for side, addr := range sides {
		if sources[side], err = heartbeatSources(addr, api, check, join); err != nil {
			return fmt.Errorf("%s: %w", side, err)
		}
	}
	rate, p99 := map[string]spread{}, map[string]spread{}
	for round := range e.rounds(5) + 1 {
		for side, addr := range sides {
			took := e.seconds(seconds)
			if round == 0 {
				took = e.seconds(10) // warm up
			}
			res, err := load.Closed(ctx, addr, sources[side], heartbeatInFlight, took)
			if err != nil {
				return fmt.Errorf("%s: %w", side, err)
			}
			e.say("heartbeats %s: %.0f/s p99 %v", side, res.PerSecond(), res.Latency.Quantile(0.99))
			if round > 0 {
				rate[side] = append(rate[side], res.PerSecond())
				p99[side] = append(p99[side], ms(res.Latency.Quantile(0.99)))
			}
		}
	}
	ratio := rate["ours"].over(rate["kafka"])
	e.table.add(row{fmt.Sprintf("%s/s, %d connections, %d in flight", api, heartbeatConns, heartbeatInFlight), fmt.Sprintf("%.0f", rate["ours"].median()), fmt.Sprintf("%.0f", rate["kafka"].median()), ratio.String(), ">= 3 x", verdictIf(ratio.median() >= 3)})
	e.table.add(row{what: "  p99 ms", ours: fmt.Sprintf("%.2f", p99["ours"].median()), theirs: fmt.Sprintf("%.2f", p99["kafka"].median()), ratio: p99["ours"].over(p99["kafka"]).String()})
	return nil
}

// heartbeatSources forms the groups side by side: each waits for its guard member, and the first must not expire meanwhile.
func heartbeatSources(addr, api string, check func(kmsg.Response) error, join joinAlone) ([]load.Source, error) {
	sources := make([]load.Source, heartbeatConns)
	var work errgroup.Group
	for i := range sources {
		work.Go(func() error {
			c, err := load.Dial(addr)
			if err != nil {
				return err
			}
			defer c.Close()
			var first, later []kmsg.Request
			for g := i; g < heartbeatGroups; g += heartbeatConns {
				beats, err := join(c, groupAt(addr, fmt.Sprintf("%s-%d", api, g)))
				if err != nil {
					return err
				}
				first, later = append(first, beats.first), append(later, beats.later)
			}
			sources[i] = heartbeatSource{load.NewPatched(first, 0, check), load.NewPatched(later, 0, check)}
			return nil
		})
	}
	return sources, work.Wait()
}

// heartbeatSource begins each connection with the first heartbeat of each of its members.
type heartbeatSource struct{ first, later load.Source }

func (s heartbeatSource) at(corr int32) load.Source {
	if corr <= heartbeatGroups/heartbeatConns {
		return s.first
	}
	return s.later
}

// Next implements [load.Source].
func (s heartbeatSource) Next(corr int32) []byte { return s.at(corr).Next(corr) }

// Answered implements [load.Source].
func (s heartbeatSource) Answered(corr int32, answer []byte) error {
	return s.at(corr).Answered(corr, answer)
}
