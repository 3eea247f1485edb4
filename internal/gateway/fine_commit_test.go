package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

func TestFineCommitsAreOptIn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var p kmsg.OffsetCommitRequestTopicPartition
		p.UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &krframe.Commit{Ranges: []keyrange.CommitRange{{Lease: 1}}}))
		topic := kmsg.OffsetCommitRequestTopic{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}
		for fine, want := range map[bool]kmsg.Request{false: new(wire.OffsetCommit), true: new(wire.FineCommit)} {
			served := make(chan kmsg.Request, 1)
			s := newStand(t, 1, localFunc(func(r *wire.Request) { served <- r.Msg; echo(r) }), func(c *gateway.Config) { c.Wire.FineCommits = fine })
			waitForVersions(t, s)
			dialRaw(t, s.port(0)).ask(1, &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{topic}})
			require.IsType(t, want, <-served)
		}
	})
}
