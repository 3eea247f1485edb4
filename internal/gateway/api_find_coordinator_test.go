package gateway

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

func TestFindCoordinatorShapes(t *testing.T) {
	d := idleDirectory(t, testPorts)
	setBrokers(t, d, 1, 4, 9)
	for version := range int16(7) {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version = version
		req.CoordinatorKey = "g1"
		req.CoordinatorKeys = []string{"g1", "g2", "g1", ""}
		resp, local := d.FindCoordinator(req)
		require.True(t, local)
		require.Equal(t, version, resp.Version)
		// What a client sees is what survives the encoding.
		body := resp.AppendTo(nil)
		seen := kmsg.NewPtrFindCoordinatorResponse()
		require.NoError(t, messages.Decode(seen, version, body))

		id, ok := d.Known().Table().Coordinator("g1")
		require.True(t, ok)
		if version < 4 {
			require.Zero(t, seen.ErrorCode)
			require.Equal(t, id, seen.NodeID)
			require.Equal(t, "gateway.test", seen.Host)
			require.Equal(t, testPorts.First+id, seen.Port)
			if version >= 1 {
				require.Equal(t, "NONE", *seen.ErrorMessage)
			}
			continue
		}
		// One entry for each key in the order of the request, doubles included.
		require.Len(t, seen.Coordinators, 4)
		for i, c := range seen.Coordinators {
			require.Equal(t, req.CoordinatorKeys[i], c.Key)
			id, _ := d.Known().Table().Coordinator(c.Key)
			host, port, _ := d.Known().Table().Advertised(id)
			require.Equal(t, [3]any{id, host, port}, [3]any{c.NodeID, c.Host, c.Port})
			require.Zero(t, c.ErrorCode)
			require.Empty(t, *c.ErrorMessage)
		}
	}
}

func TestFindCoordinatorErrors(t *testing.T) {
	d := idleDirectory(t, testPorts)
	ask := func(version int16, kind int8) (*kmsg.FindCoordinatorResponse, bool) {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version, req.CoordinatorType = version, kind
		req.CoordinatorKey, req.CoordinatorKeys = "k", []string{"k"}
		return d.FindCoordinator(req)
	}
	check := func(resp *kmsg.FindCoordinatorResponse, code int16, message string) {
		t.Helper()
		if resp.Version < 4 {
			require.Equal(t, []any{code, int32(-1), "", int32(-1)}, []any{resp.ErrorCode, resp.NodeID, resp.Host, resp.Port})
			require.NotEmpty(t, *resp.ErrorMessage)
			return
		}
		require.Len(t, resp.Coordinators, 1)
		c := resp.Coordinators[0]
		require.Equal(t, []any{"k", code, int32(-1), "", int32(-1), message}, []any{c.Key, c.ErrorCode, c.NodeID, c.Host, c.Port, *c.ErrorMessage})
	}
	for version := range int16(7) {
		resp, local := ask(version, 0)
		require.True(t, local)
		check(resp, 15, "") // No broker is known.
	}
	setBrokers(t, d, 1)
	for version := int16(1); version < 7; version++ {
		_, local := ask(version, 1)
		require.False(t, local, "transaction coordinators are Kafka's")
		resp, local := ask(version, 2)
		require.True(t, local)
		check(resp, 42, "")
		for _, kind := range []int8{3, -1, math.MaxInt8} {
			resp, local := ask(version, kind)
			require.True(t, local)
			check(resp, 42, errcode.Text(42))
		}
	}
	// Version 0 has no kind; a field that was never on the wire must not matter.
	resp, local := ask(0, 1)
	require.True(t, local)
	require.Zero(t, resp.ErrorCode)
}

// A client that asks once a second for a coordinator whose id has moved away from a dead daemon is told to forget it.
func TestClientsForgetALostAddress(t *testing.T) {
	d := idleDirectory(t, testPorts)
	lookUp := func(version int16, reachable bool, millis ...int) (codes []int16) {
		setBrokers(t, d, 0)
		d.Known().Advertise(kafka.Advertised{Reachable: func(int32) bool { return reachable }})
		l, begin := &upstream{srv: &Server{dir: d}}, time.Now()
		for _, ms := range millis {
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.Version, req.CoordinatorKey, req.CoordinatorKeys = version, "g", []string{"g"}
			resp, _ := d.FindCoordinator(req)
			l.forceRediscovery(resp, begin.Add(time.Duration(ms)*time.Millisecond))
			require.Equal(t, resp.ErrorCode != errcode.None, resp.NodeID < 0)
			codes = append(codes, resp.ErrorCode)
		}
		return codes
	}
	const refused = errcode.CoordinatorNotAvailable
	require.Equal(t, []int16{0, 0, refused, 0, 0, refused}, lookUp(2, false, 0, 20, 1000, 1500, 1520, 2500))
	require.Equal(t, []int16{0, 0, 0}, lookUp(2, false, 0, 10_000, 20_000), "who asks so rarely is connected")
	require.Equal(t, []int16{0, 0, 0}, lookUp(2, true, 0, 1000, 2000), "every address leads somewhere")
	require.Equal(t, []int16{0, 0, 0}, lookUp(4, false, 0, 1000, 2000), "librdkafka does not ask so")
}

// Kafka 3.7 has version 4, and closes the connection at a newer lookup of a transaction's coordinator.
func TestFindCoordinatorIsOfferedAsFarAsTheBrokerHasIt(t *testing.T) {
	d := idleDirectory(t, testPorts)
	for broker, want := range map[int16]int16{4: 4, 6: 6, 9: 6} {
		fromBroker := &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.FindCoordinator), MaxVersion: broker}}}
		require.Contains(t, d.clientVersions(3, fromBroker).ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(kmsg.FindCoordinator), MaxVersion: want})
	}
}
