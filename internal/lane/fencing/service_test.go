package fencing

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/raftstore"
)

// leader is node 1 and its state machine, in a cluster whose node 2 never responds.
type leader struct {
	down     bool // node 2 is known to be
	runs     []mark.Run
	coverage mark.Coverage
}

func (*leader) ID() uint64                      { return 1 }
func (*leader) Clustered() bool                 { return true }
func (*leader) ClusterVersion() version.Version { return version.Current }

func (*leader) Membership() (*nodes.Image, []raftstore.Member) {
	return nil, []raftstore.Member{{ID: 1}, {ID: 2}}
}

func (l *leader) ClientOf(id uint64) *admin.Client { return &admin.Client{Dial: l, ID: id} }

func (l *leader) Peers() []*admin.Client {
	if l.down {
		return nil
	}
	return []*admin.Client{l.ClientOf(2)}
}

func (*leader) Dial(context.Context, peer.Kind, string, uint64) (*peer.Conn, error) {
	return nil, errors.New("no response")
}

func (l *leader) LanesServed(ev event.LanesServed) (uint64, error) {
	l.runs = append(l.runs, ev.Runs...)
	if ev.Coverage != nil {
		l.coverage = *ev.Coverage
	}
	return 1, nil
}

func (*leader) ClaimLanes(context.Context, []mark.Claim, bool) (event.ClaimLanesResult, error) {
	return event.ClaimLanesResult{}, nil
}

// newService returns a service whose log has a record of each lane at each offset.
func newService(t *testing.T, l *leader, dir string) *Service {
	return New(l, Config{
		Admin: admin.NewServer(1, nil, zap.NewNop()), Machine: func() Machine { return l }, Leader: l.ID, DataDir: dir, Logger: zap.NewNop(),
		SaveFile: func(name string, data []byte) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		},
		LookUp: func(_ context.Context, queries []cursor.Query) []cursor.Result {
			r := cursor.Result{Next: make([]cursor.Next, 1)}
			r.Next[0].Offset, r.Next[0].Found = queries[0].Cursors[0].From, true
			r.Bounds.Stable = 1000
			return []cursor.Result{r}
		},
	})
}

func oneGap() []mark.Gap { return []mark.Gap{{From: 500, To: 700}} }

func TestNothingIsDecidedWhileADaemonMayOnlyBeStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(leader)
		svc := newService(t, l, t.TempDir())
		require.False(t, svc.Prove(t.Context(), oneGap))
		time.Sleep(silencePatience)
		require.True(t, svc.Prove(t.Context(), oneGap))
		require.Equal(t, mark.Coverage{For: silencePatience, Absent: true}, l.coverage)

		l = &leader{down: true}
		require.True(t, newService(t, l, t.TempDir()).Prove(t.Context(), oneGap))
		require.Equal(t, mark.Coverage{Absent: true}, l.coverage)
	})
}

func TestRunsOutlastOneRestart(t *testing.T) {
	run := mark.Run{Reader: mark.Reader{Client: lane.Client{ID: "c"}, Place: mark.Place{Topic: "t"}}, Kind: mark.Recalled, From: 500, To: 700}
	for _, damaged := range []bool{false, true} {
		dir, before := t.TempDir(), new(leader)
		svc := newService(t, before, dir)
		svc.ledger.Add(run, time.Now())
		svc.Stop(t.Context())
		require.Equal(t, []mark.Run{run}, before.runs, "the leader gets them too")

		path, want := filepath.Join(dir, runsFile), []mark.Run{run}
		if damaged {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			data[len(data)-5]++
			require.NoError(t, os.WriteFile(path, data, 0o600))
			want = nil
		}
		loaded, _ := newService(t, new(leader), dir).ledger.List(true, 0, listBytes)
		require.Equal(t, want, loaded)
		require.NoFileExists(t, path)
	}
}
