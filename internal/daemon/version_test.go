package daemon

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/raftstore"
)

var (
	ofV040 = nodes.Node{ID: 2, Release: "v0.4.0", Settings: []nodes.Setting{{Key: "feature.parks", Value: "1"}}}
	ofV050 = nodes.Node{ID: 2, Release: "v0.5.0", Settings: []nodes.Setting{{Key: "feature.positions", Value: "1"}}}
)

func TestTheClusterHasTheVersionOfItsOldestMember(t *testing.T) {
	numbered := func(id uint64, number string) nodes.Node {
		return nodes.Node{ID: id, Settings: []nodes.Setting{{Key: "cluster-version." + number, Value: "1"}}}
	}
	for name, c := range map[string]struct {
		other nodes.Node
		want  version.Version
	}{
		"a later release":             {numbered(2, "200"), version.V2},
		"this release":                {numbered(2, "2"), version.V2},
		"v0.5.0":                      {ofV050, version.V1},
		"what the log has of v0.4.0":  {ofV040, version.V1},
		"no announcement of a member": {numbered(3, "2"), version.V1},
	} {
		im := &nodes.Image{Nodes: []nodes.Node{numbered(1, "2"), c.other}}
		require.Equal(t, c.want, commonVersion(im, []raftstore.Member{{ID: 1, Voter: true}, {ID: 2}}), name)
		require.Equal(t, version.V2, commonVersion(im, []raftstore.Member{{ID: 1, Voter: true}}), "%s, once it is removed", name)
		require.Equal(t, version.Minimum, commonVersion(im, nil), "%s, before the log is open", name)
	}
}

// released is the peer port of node 2 in a release up to v0.5.0. It speaks the first version of the handshake, and ignores Raft.
type released struct {
	addr      string
	responses map[string]any // by operation
}

func startReleased(t *testing.T, self nodes.Node, hasLeader bool) *released {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := &released{addr: ln.Addr().String(), responses: map[string]any{
		"node":     map[string]any{"said": self},
		"standing": map[string]any{"standing": raftstore.Standing{Empty: true}},
		"members":  map[string]any{"code": admin.CodeNoLeader},
	}}
	if hasLeader {
		r.responses["members"] = map[string]any{"members": admin.Members{Leader: self.ID}}
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			serving.Go(func() { r.serve(c) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		serving.Wait()
	})
	return r
}

func (r *released) serve(c net.Conn) {
	defer c.Close()
	var hello [27]byte
	if _, err := io.ReadFull(c, hello[:]); err != nil {
		return
	}
	io.CopyN(io.Discard, c, int64(hello[26])) // the cluster's name
	c.Write([]byte("CDPR\x01\x00" + "\x00\x00\x00\x00\x00\x00\x00\x02" + "\x00\x00\x00"))
	if peer.Kind(hello[6]) != peer.Admin {
		return
	}
	var request struct{ Op string }
	io.CopyN(io.Discard, c, 4)
	json.NewDecoder(c).Decode(&request)
	body, _ := json.Marshal(r.responses[request.Op])
	c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
}

// dialRaft begins a Raft connection to node 1 as node 2 of such a release does, and returns the welcome.
func dialRaft(t *testing.T, p *process) (chosen version.Version, status peer.Status, reason string) {
	t.Helper()
	c, err := net.Dial("tcp", p.peers.Load().Addr().String())
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Write([]byte("CDPR\x01\x01\x01\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x02" + "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00"))
	require.NoError(t, err)
	var head [17]byte
	_, err = io.ReadFull(c, head[:])
	require.NoError(t, err)
	rest := make([]byte, int(head[14])+int(binary.BigEndian.Uint16(head[15:])))
	_, err = io.ReadFull(c, rest)
	require.NoError(t, err)
	return version.Version(head[4]), peer.Status(head[5]), string(rest[head[14]:])
}

const refusalOfV040 = "node 2 runs release v0.4.0, and release v9 works only with v0.5.0 or later: " +
	"roll all daemons to v0.5.0 first, or stop all older daemons and start them with release v9"

func TestADaemonLeavesItsDirectoryAloneBesideARunningOldCluster(t *testing.T) {
	old := startReleased(t, ofV040, true)
	for name, configure := range map[string]func(*Config){
		"--cluster": func(c *Config) { c.Cluster[1].Addr = old.addr },
		"--join":    func(c *Config) { c.Cluster, c.Join = nil, old.addr },
	} {
		cfg := founderConfig(t, 2)
		cfg.Release = "v9"
		configure(&cfg)
		require.ErrorContains(t, Run(t.Context(), cfg, zap.NewNop(), nil), refusalOfV040, name)
		require.NoDirExists(t, filepath.Join(cfg.DataDir, "raft"), name)
	}
}

// An old daemon without a leader takes seconds to say so. An upgraded cluster would lack its majority for that long at each restart.
func TestADaemonStartsWithoutAskingAnOldOneOnceAnotherIsUpgraded(t *testing.T) {
	upgraded := nodes.Node{ID: 2, Settings: []nodes.Setting{{Key: "cluster-version.2", Value: "1"}}}
	for _, c := range []struct {
		third   nodes.Node
		refused bool
	}{{upgraded, false}, {ofV050, true}} {
		cfg := founderConfig(t, 3)
		cfg.Release = "v9"
		cfg.Cluster[1].Addr, cfg.Cluster[2].Addr = startReleased(t, ofV040, true).addr, startReleased(t, c.third, true).addr
		p := newProcess(cfg, zap.NewNop())
		require.NoError(t, p.startDirectory())
		err := p.openPeers(t.Context())
		p.stop()
		require.Equal(t, c.refused, err != nil, "%v", err)
	}
}

func TestRaftIsSpokenOnlyWithV050AndLater(t *testing.T) {
	for _, c := range []struct {
		peer      nodes.Node
		hasLeader bool
		status    peer.Status
		refusal   string
	}{
		{ofV040, false, peer.StatusVersion, refusalOfV040}, // it has no leader, and so does not keep this daemon from starting
		{ofV050, true, peer.StatusOK, ""},
	} {
		t.Run(c.peer.Release, func(t *testing.T) {
			other, cfg := startReleased(t, c.peer, c.hasLeader), founderConfig(t, 2)
			cfg.Release, cfg.Cluster[1].Addr = "v9", other.addr
			p := newProcess(cfg, zap.NewNop())
			defer p.stop()
			require.NoError(t, p.startDirectory())
			require.NoError(t, p.openPeers(t.Context()))
			streams := p.peers.Load().StreamLayer()

			chosen, status, reason := dialRaft(t, p)
			require.Equal(t, version.V1, chosen)
			require.Equal(t, c.status, status)
			require.Equal(t, c.refusal, reason)

			conn, err := streams.Dial(raft.ServerAddress("2@"+other.addr), time.Minute)
			if c.refusal == "" {
				require.NoError(t, err)
				conn.Close()
			} else {
				require.EqualError(t, err, c.refusal)
			}
		})
	}
}

func TestAnOldDaemonIsNotAdded(t *testing.T) {
	leader := startFounder(t, 1)
	require.Eventually(t, func() bool { return leader.leads.Load() && leader.Reasons() == nil }, time.Minute, 10*time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	operator := admin.Client{Dial: new(peer.Dialer), Addr: leader.peers.Load().Addr().String()}

	err := operator.Add(ctx, 2, startReleased(t, ofV040, false).addr)
	require.ErrorIs(t, err, admin.ErrRefused)
	require.ErrorContains(t, err, "node 2 is not added: node 2 runs release v0.4.0")
	require.Equal(t, version.Current, leader.ClusterVersion())

	require.NoError(t, operator.Add(ctx, 2, startReleased(t, ofV050, false).addr))
	require.Equal(t, version.Minimum, leader.ClusterVersion())
}
