package daemon

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

var update = flag.Bool("update", false, "write the responses of testdata/peer-responses.txt")

// Daemons of other releases rely on these responses, and on which operations are served before the log is open.
func TestPeerResponsesDoNotChange(t *testing.T) {
	const path = "testdata/peer-responses.txt"
	golden, err := os.ReadFile(path)
	require.NoError(t, err)
	starting, leader := startFounder(t, 3), startFounder(t, 1)
	require.Eventually(t, func() bool { return starting.peers.Load() != nil && leader.leads.Load() && leader.Reasons() == nil }, time.Minute, 10*time.Millisecond)
	require.Eventually(t, func() bool { return !strings.Contains(exchange(t, starting, `{"op":"standing"}`), "code") }, time.Minute, 10*time.Millisecond)
	var got strings.Builder
	for request := range strings.Lines(string(golden)) {
		if strings.HasPrefix(request, "{") {
			fmt.Fprintf(&got, "%s  starting: %s\n  leader:   %s\n", request, exchange(t, starting, request), exchange(t, leader, request))
		}
	}
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(got.String()), 0o644))
		return
	}
	require.Equal(t, string(golden), got.String())
}

// The file has a request and a response of each operation, with all fields set. Daemons of other releases send and expect these.
func TestPeerMessagesDoNotChange(t *testing.T) {
	const path = "testdata/peer-messages.jsonl"
	golden, err := os.ReadFile(path)
	require.NoError(t, err)
	p := startFounder(t, 3)
	require.Eventually(t, func() bool { return p.peers.Load() != nil }, time.Minute, 10*time.Millisecond)
	schemas := p.admin.Schemas()
	codes := map[string]map[string]error{
		"lane-switch": {"invalid": laneconfig.ErrRefused},
		"scale":       {"invalid": scale.ErrRefused, "stale": scale.ErrStale, "waiting": scale.ErrWaiting},
		"views": {
			"exists": view.ErrExists, "unknown": view.ErrUnknown, "invalid": view.ErrInvalid, "full": view.ErrFull, "read": view.ErrRead,
			"noleader": view.ErrNoLeader,
		},
	}
	opField := regexp.MustCompile(`^\{"op":"([^"]+)",?`)
	for pair := range slices.Chunk(slices.Collect(strings.Lines(string(golden))), 2) {
		op := opField.FindStringSubmatch(pair[0])[1]
		require.Contains(t, schemas, op)
		requireKeepsFields(t, schemas[op].Request, opField.ReplaceAllString(pair[0], "{"))
		requireKeepsFields(t, schemas[op].Response, pair[1])
		require.Equal(t, codes[op], schemas[op].Codes, op)
		delete(schemas, op)
	}
	require.Empty(t, slices.Sorted(maps.Keys(schemas)), "add a request and a response of each to %s", path)
}

func requireKeepsFields(t *testing.T, message reflect.Type, text string) {
	t.Helper()
	decoded := reflect.New(message).Interface()
	require.NoError(t, json.Unmarshal([]byte(text), decoded))
	encoded, err := json.Marshal(decoded)
	require.NoError(t, err)
	require.JSONEq(t, text, string(encoded))
}

// founderConfig configures the first daemon of a new cluster. The other voters never respond.
func founderConfig(t *testing.T, voters uint64) Config {
	t.Helper()
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	t.Cleanup(brokers.Close)
	listen := func() net.Listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		return ln
	}
	cfg := DefaultConfig()
	cfg.DataDir, cfg.KafkaBrokers = t.TempDir(), brokers.ListenAddrs()
	cfg.Listen, cfg.RaftListen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.HTTP, cfg.AdvertiseHost = "", "127.0.0.1"
	for id := range voters {
		cfg.Cluster = append(cfg.Cluster, Peer{ID: id + 1, Addr: listen().Addr().String()})
	}
	free := listen()
	port := uint16(free.Addr().(*net.TCPAddr).Port)
	cfg.BrokerPorts = PortRange{port, port}
	free.Close()
	return cfg
}

// startFounder starts the daemon of founderConfig. Only a lone voter opens its log.
func startFounder(t *testing.T, voters uint64) *process {
	t.Helper()
	p, started := newProcess(founderConfig(t, voters), zap.NewNop()), make(chan error)
	go func() { started <- p.start(t.Context()) }()
	t.Cleanup(func() {
		err := <-started
		p.stop()
		if err != nil {
			require.ErrorIs(t, err, context.Canceled)
		}
	})
	return p
}

// exchange returns the response to a request, without the values that differ from run to run.
func exchange(t *testing.T, p *process, request string) string {
	t.Helper()
	conn, err := new(peer.Dialer).Dial(t.Context(), peer.Admin, p.peers.Load().Addr().String(), 1)
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...))
	require.NoError(t, err)
	if _, err := io.ReadFull(conn, make([]byte, 4)); err != nil {
		return "closes the connection"
	}
	var response map[string]any
	require.NoError(t, json.NewDecoder(conn).Decode(&response))
	for _, key := range []string{"standing", "members", "said", "addresses", "reply"} {
		if response[key] != nil {
			response[key] = "..."
		}
	}
	text, err := json.Marshal(response)
	require.NoError(t, err)
	return string(text)
}
