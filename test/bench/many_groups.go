package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/coordinatord/coordinatord/test/load"
)

const (
	// manyTopic is the topic to which a [load.Member] subscribes. The groups commit in its first partition.
	manyTopic = "load"
	// manyConns is the number of connections that all groups share once they run.
	manyConns = 50
)

// manyGroups are classic groups of one member each. Their sessions outlast a measurement, so they cost nothing between their requests.
type manyGroups []*soleMember

type soleMember struct {
	load.Member
	offset int64 // of its last commit
}

// startGroups starts groups at once, each on a connection of its own, and returns when all have their assignments.
func startGroups(addr, prefix string, n int) (manyGroups, error) {
	groups := make(manyGroups, n)
	for i := range groups {
		groups[i] = &soleMember{Group: fmt.Sprintf("%s-%d", prefix, i)}
	}
	return groups, groups.each(addr, n, func(c *load.Conn, m *soleMember) error { return m.join(c) })
}

// join starts again, as a client does, if an election has ended the rebalance.
func (m *soleMember) join(c *load.Conn) (err error) {
	for range 5 {
		if err = m.JoinAlone(c); errors.Is(err, kerr.UnknownMemberID) {
			m.ID = ""
		} else if !errors.Is(err, kerr.RebalanceInProgress) {
			break
		}
	}
	return err
}

func (groups manyGroups) names() (names []string) {
	for _, m := range groups {
		names = append(names, m.Group)
	}
	return names
}

// share gives each of some connections its part of the groups.
func (groups manyGroups) share(addr string, conns int, f func(*load.Conn, manyGroups) error) error {
	conns = min(conns, len(groups))
	var work errgroup.Group
	for i := range conns {
		c, err := load.Dial(addr) // in turn, for the backlog of the listener
		if err != nil {
			work.Go(func() error { return err })
			break
		}
		c.Retry, c.Patience = true, 2*time.Minute
		work.Go(func() error {
			defer c.Close()
			return f(c, groups[i*len(groups)/conns:(i+1)*len(groups)/conns])
		})
	}
	return work.Wait()
}

func (groups manyGroups) each(addr string, conns int, f func(*load.Conn, *soleMember) error) error {
	return groups.share(addr, conns, func(c *load.Conn, part manyGroups) error {
		for _, m := range part {
			if err := f(c, m); err != nil {
				return fmt.Errorf("group %s: %w", m.Group, err)
			}
		}
		return nil
	})
}

func (m *soleMember) commitNext(c *load.Conn) error {
	m.offset++
	req := load.CommitRequest(m.Group, manyTopic, 1, m.offset)
	req.MemberID, req.Generation = m.ID, m.Generation
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	return load.CheckCommit(resp)
}

// commit commits the next offset in each group.
func (groups manyGroups) commit(addr string) error {
	return groups.each(addr, manyConns, func(c *load.Conn, m *soleMember) error { return m.commitNext(c) })
}

// commitEvery commits the next offset in each group once in an interval, evenly spread, until ctx ends. It calls acknowledged after
// each commit, concurrently for different groups.
func (groups manyGroups) commitEvery(ctx context.Context, addr string, interval time.Duration, acknowledged func(group string, offset int64)) error {
	pace := rate.NewLimiter(rate.Every(interval/time.Duration(len(groups))), 1)
	return groups.share(addr, manyConns, func(c *load.Conn, part manyGroups) error {
		for i := 0; pace.Wait(ctx) == nil; i++ {
			m := part[i%len(part)]
			if err := m.commitNext(c); err != nil {
				return fmt.Errorf("group %s: %w", m.Group, err)
			}
			acknowledged(m.Group, m.offset)
		}
		return nil
	})
}

// leave stops all groups.
func (groups manyGroups) leave(addr string) error {
	return groups.each(addr, manyConns, func(c *load.Conn, m *soleMember) error {
		resp, err := c.Request(&kmsg.LeaveGroupRequest{Version: 2, Group: m.Group, MemberID: m.ID})
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.(*kmsg.LeaveGroupResponse).ErrorCode)
	})
}
