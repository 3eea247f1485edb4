package exactlyonce

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// A tally counts kills, and the hits among them: kills while a transaction with staged offsets was held before EndTxn.
type tally struct{ planned, kills, hits int }

// A span says which staged offsets count.
type span func(httpapi.StagedOffset) bool

func anySpan(httpapi.StagedOffset) bool          { return true }
func ofLanes(s httpapi.StagedOffset) bool        { return s.Ranges > 0 }
func wholePartition(s httpapi.StagedOffset) bool { return s.Ranges == 0 }

// hold waits for a transaction whose offsets the leader lists as staged. The caller releases it.
func (g *rig) hold(ctx context.Context, offers <-chan transaction, wanted span) (transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return transaction{}, fmt.Errorf("no transaction stages offsets: %w", ctx.Err())
		case txn := <-offers:
			staged, err := g.staged(ctx, txn.group)
			if err == nil && slices.ContainsFunc(staged, func(s httpapi.StagedOffset) bool { return s.TransactionalID == txn.id && wanted(s) }) {
				return txn, nil
			}
			txn.release() // The commit was refused, or the leader has just been killed.
		}
	}
}

// killMembers starts the row's members, then kills and replaces them. With lanes each kill waits until the partition is split.
func (r *row) killMembers(ctx context.Context, random *rand.Rand) (err error) {
	for i, name := range []string{"static", "dynamic"} {
		if r.members[i], err = r.start(name); err != nil {
			return err
		}
	}
	wanted := anySpan
	if r.input == lanes {
		wanted = ofLanes
	}
	for n := range r.planned {
		slot := 0
		if n%3 == 1 { // Less often, since the group waits for the session of a dynamic member.
			slot = 1
		}
		victim := r.members[slot]
		// One transaction passes first, so that a wrong starting offset shows in the output.
		txn, err := r.hold(ctx, victim.offers, wanted)
		if err == nil {
			txn.release()
			txn, err = r.hold(ctx, victim.offers, wanted)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", victim.name, err)
		}
		if n%4 == 2 { // The kill races EndTxn and the marker.
			txn.release()
			lab.Pause(ctx, time.Duration(random.Int64N(int64(10*time.Millisecond))))
		} else {
			r.hits++
		}
		victim.kill()
		r.kills++
		r.clientKills.Add(1)
		name := victim.name
		if n%9 == 4 { // The transactional id never returns, so only the timeout ends its transaction.
			name = fmt.Sprint("dynamic-", n)
		}
		if r.members[slot], err = r.start(name); err != nil {
			return err
		}
	}
	if r.input == lanes {
		return r.merge(ctx)
	}
	return nil
}

// merge kills the dynamic member for good, and waits until the other one stages an offset for the whole partition.
func (r *row) merge(ctx context.Context) error {
	if _, err := r.hold(ctx, r.members[1].offers, ofLanes); err != nil {
		return fmt.Errorf("%s: %w", r.members[1].name, err)
	}
	r.members[1].kill()
	r.kills++
	r.hits++
	txn, err := r.hold(ctx, r.members[0].offers, wholePartition)
	if err != nil {
		return fmt.Errorf("the lanes are not merged: %w", err)
	}
	txn.release()
	return nil
}

// A server is a daemon or a broker.
type server interface {
	Kill()
	Start(context.Context) error
}

// killServers kills and restarts the servers that choose returns, one at a time, spread evenly among the kills of clients.
func (g *rig) killServers(ctx context.Context, count *tally, clientKills int, choose func(context.Context, int) (server, error)) error {
	for n := range count.planned {
		for due := int64((n + 1) * clientKills / (count.planned + 1)); g.clientKills.Load() < due && ctx.Err() == nil; {
			lab.Pause(ctx, 100*time.Millisecond)
		}
		var victim server
		if err := await(ctx, func(ctx context.Context) (err error) {
			victim, err = choose(ctx, n)
			return err
		}); err != nil {
			return err
		}
		txn, err := g.hold(ctx, g.offers, anySpan)
		if err != nil {
			return err
		}
		victim.Kill()
		txn.release()
		count.kills++
		count.hits++
		g.T.Logf("%s killed a %T after %d of %d kills of clients", time.Now().Format(time.TimeOnly), victim, g.clientKills.Load(), clientKills)
		if err := victim.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// chooseDaemon returns the leader, and every fourth time a follower.
func (g *rig) chooseDaemon(ctx context.Context, n int) (server, error) {
	leader, err := g.Daemons.Leader(ctx)
	if err == nil && n%4 == 3 {
		return g.Daemons.Others(leader)[0], nil
	}
	return leader, err
}

// chooseBroker returns each broker in turn, and an error until all replicas are in sync.
func (g *rig) chooseBroker(ctx context.Context, n int) (server, error) {
	brokers := g.Kafka.Brokers()
	return brokers[n%len(brokers)], g.inSync(ctx)
}
