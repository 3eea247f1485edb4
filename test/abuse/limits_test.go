package abuse

import (
	"fmt"
	"hash/crc32"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// TestLeakedConnections: with default settings and 256 open files, leaks on both ports leave the daemon the files for its log.
func TestLeakedConnections(t *testing.T) {
	t.Parallel()
	o := lab.Options{Mode: lab.Single, Bin: bin, Stopped: true, Args: []string{lab.NoInitialDelay, fmt.Sprint("--offsets.commit.timeout.ms=", lab.Timeout.Milliseconds())}}
	o.StandIn = append(o.StandIn, kfake.SeedTopics(8, "steady"))
	n := lab.StartForTest(t, o).Nodes[0]
	require.NoError(t, n.Launch(func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `ulimit -n 256 && exec "$@"`, "sh"}, cmd.Args...)
	}))
	d := &target{n.Daemon(), n}
	require.NoError(t, d.Serving(t.Context()))
	require.NoError(t, n.Ready(t.Context()))
	s, writer := startSteady(t, d.Bootstrap), connect(t, d.Bootstrap)

	metadata := load.Frame(kmsg.NewPtrMetadataRequest(), 1) // takes a connection to the broker too
	refused := 0
	for range 400 {
		dial(t, n.HTTP)
		if exchangeOn(t, dial(t, d.Bootstrap), metadata).closed {
			refused++
		}
	}
	require.Greater(t, refused, 300)
	d.logs(t, 0, "refusing client connections")
	require.NoError(t, n.Ready(t.Context()))

	commit := load.CommitRequest("writer", "steady", 8, 1)
	for i := range commit.Topics[0].Partitions {
		commit.Topics[0].Partitions[i].Metadata = new(strings.Repeat("m", 4000))
	}
	for offset := range int64(400) { // more than a segment of the log
		for i := range commit.Topics[0].Partitions {
			commit.Topics[0].Partitions[i].Offset = offset
		}
		resp, err := writer.Request(commit)
		require.NoError(t, err)
		require.Zero(t, resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
	if other, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", d.Bootstrap); err == nil { // macOS has no such address
		defer other.Close()
		require.False(t, exchangeOn(t, other, metadata).closed, "a client at another address")
	}
	require.NoError(t, s.end())
	require.NotContains(t, n.Log.String(), "too many open files")
	d.stop(t)
}

// TestHalfAMillionTopics: such a subscription is refused in every group protocol, before any name is looked up.
func TestHalfAMillionTopics(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	s, c := startSteady(t, d.Bootstrap), connect(t, d.Bootstrap)
	names := many(500_000, func(i int) string { return fmt.Sprint("unknown-", i) })
	for _, each := range []int{len(names), consumerproto.MaxTopics} {
		join := &kmsg.JoinGroupRequest{Version: 3, Group: "classic", SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 45_000, ProtocolType: "consumer"}
		for topics := range slices.Chunk(names, each) {
			join.Protocols = append(join.Protocols, kmsg.JoinGroupRequestProtocol{Name: topics[0], Metadata: consumerproto.EncodeSubscription(topics)})
		}
		resp, err := c.Request(join)
		require.NoError(t, err)
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, resp.(*kmsg.JoinGroupResponse).ErrorCode)
	}
	d.logs(t, 0, "too many topics", "classic")

	resp, err := c.Request(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "consumer", MemberID: "m", RebalanceTimeoutMillis: 45_000, SubscribedTopicNames: names, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	require.NoError(t, err)
	require.Equal(t, kerr.InvalidRequest.Code, resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)

	resp, err = c.Request(&kmsg.StreamsGroupHeartbeatRequest{Group: "streams", MemberID: "m", Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: names}},
	}})
	require.NoError(t, err)
	require.Contains(t, *resp.(*kmsg.StreamsGroupHeartbeatResponse).ErrorMessage, "more than 100000 topics")
	s.undisturbed(t)
	d.stop(t)
}

// TestCostlyRegexes: a regex that is only wide gets its topics, and one whose work has no bound is refused.
func TestCostlyRegexes(t *testing.T) {
	t.Parallel()
	topics := many(1000, func(i int) string { return fmt.Sprintf("orders.%x:1", crc32.ChecksumIEEE(fmt.Append(nil, i))) })
	d := startDevWith(t, strings.Join(topics, ","))
	c, wide := connect(t, d.Bootstrap), strings.Repeat("(?:.?){1000}", 7)+"x"
	for regex, want := range map[string]int16{wide: 0, `(?:.*[0-7].{8}|.*[a-c].{8}|.*[1357].{8})x|.*` + wide: kerr.InvalidRegularExpression.Code} {
		resp, err := c.Request(&kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: fmt.Sprint("g", want), MemberID: "m", RebalanceTimeoutMillis: 45_000, SubscribedTopicRegex: &regex,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		require.NoError(t, err)
		require.Equal(t, want, resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
	}
	d.stop(t)
}

// TestClientsThatStopInALargeRequest: together they have sent more than fits into memory. Another client's large commit does not wait for
// their connections to time out.
func TestClientsThatStopInALargeRequest(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	huge := load.CommitRequest("stopped", "steady", 1, 1)
	huge.UnknownTags.Set(99, make([]byte, 15_500_000))
	huge.Version = 8
	frame := load.Frame(huge, 1)
	var stopped []net.Conn
	for range 9 {
		conn := dial(t, d.Bootstrap)
		require.NoError(t, conn.SetWriteDeadline(time.Now().Add(lab.Timeout)))
		_, err := conn.Write(frame[:len(frame)-1])
		require.NoError(t, err)
		stopped = append(stopped, conn)
	}
	resp, err := connect(t, d.Bootstrap).Request(manyPartitions(8000))
	require.NoError(t, err)
	require.Zero(t, resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	for i, conn := range stopped {
		require.False(t, exchangeOn(t, conn, frame[len(frame)-1:]).closed, "connection %d", i)
	}
	d.stop(t)
}
