package habits

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The rows of this file need a Kafka of their own.

func oldKafka(t *testing.T) testbed.Options {
	options := kafkaOptions()
	options.Version = realkafka.OldVersion
	return testbed.Options{Kafka: testbed.StartKafka(t, options)}
}

// writeOldFormat gives each topic a backlog of messages of format 1. Brokers since 3.0 serve them, but do not write them.
func writeOldFormat(bed *testbed.Bed, sides []*side) {
	broker := bed.Kafka.Broker(1)
	broker.Kill() // so that it rebuilds its indexes
	for _, s := range sides {
		var segment []byte
		for offset := range int64(1500) {
			key := fmt.Append(nil, "k", offset%keys)
			message := (&kmsg.MessageV1{Offset: offset, Magic: 1, Timestamp: time.Now().UnixMilli(), Key: key}).AppendTo(nil)
			binary.BigEndian.PutUint32(message[8:], uint32(len(message)-12))
			binary.BigEndian.PutUint32(message[12:], crc32.ChecksumIEEE(message[16:]))
			segment = append(segment, message...)
			s.expect([]*kgo.Record{{Topic: s.Topic, Key: key, Offset: offset}})
		}
		require.NoError(bed.T, os.WriteFile(filepath.Join(bed.Kafka.Dir(), "1", "data", s.Topic+"-0", "00000000000000000000.log"), segment, 0o600))
	}
	require.NoError(bed.T, broker.Start(bed.T.Context()))
	bed.AwaitPartitions(bed.Admin(), bed.Topic, 1)
}

// scaleOutInBacklog adds members as soon as the first one works.
func scaleOutInBacklog(g *group) {
	g.resize(1)
	g.awaitWork("")
	g.startFeed()
	g.scaleOut(4)
	g.scaleIn()
}

// checkOldFormat is scaleOutInBacklog after a check, which must find the format while the group is still on Kafka.
func checkOldFormat(g *group) {
	if !g.onLanes {
		require.NoError(g.T, g.admin.CommitAllOffsets(g.T.Context(), g.name, kadm.OffsetsList{{Topic: g.Topic, LeaderEpoch: -1}}.Offsets()))
		g.await("the check finds the format", func(a *lab.Attempt) {
			out, err := g.Cmd("lanes", "check", g.name).CombinedOutput()
			require.NoError(a, err, "%s", out)
			require.Regexp(a, "on Kafka(?s:.*)withheld: .*cannot be divided at offset 0", string(out))
		})
	}
	scaleOutInBacklog(g)
}

func securedKafka(t *testing.T) testbed.Options {
	options := kafkaOptions()
	options.SASL = &realkafka.SASL{Users: map[string]string{"owner": "owner", "stranger": "stranger"}}
	options.Properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	options.Properties["super.users"] = "User:owner;User:ANONYMOUS" // the broker does not log in to itself
	return testbed.Options{Kafka: testbed.StartKafka(t, options), User: "owner"}
}

// strangers subscribe to an empty topic on which they have no right. Its owner's transactions and lanes must not notice.
func strangers(g *group) {
	ctx := g.T.Context()
	others := g.newGroup("strangers", library{stranger: "stranger"}.run)
	acl := kadm.NewACLs().Allow("User:stranger").Groups(others.name).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	created, err := g.Admin().CreateACLs(ctx, acl)
	require.NoError(g.T, err)
	require.NoError(g.T, created[0].Err)
	stranger := kadm.NewClient(testbed.NewClient(g.T, g.Kafka.Bootstrap(), testbed.Login("stranger")))
	g.await("the ACL holds", func(a *lab.Attempt) {
		_, err := stranger.FetchOffsets(ctx, others.name)
		require.NoError(a, err)
	})
	others.enableLanes()
	others.resize(4)
	others.awaitMembers()
	if g.onLanes {
		g.await("the reason is given", func(a *lab.Attempt) {
			require.Zero(g.T, others.status(a).Split, "members without READ have lanes")
			require.Regexp(a, noteNoRead, others.notes(a))
		})
	}
	producer := testbed.NewClient(g.T, g.bootstrap, testbed.Login(g.user), kgo.TransactionalID(g.Topic))
	require.NoError(g.T, producer.BeginTransaction())
	g.expect(g.Produce(producer, []*kgo.Record{{Topic: g.Topic, Key: []byte("k0")}, {Topic: g.Topic, Key: []byte("k1")}}))
	require.NoError(g.T, producer.EndTransaction(ctx, kgo.TryCommit))
	cycle(g)
	require.Zero(g.T, others.status(g.T).Split, "members without READ have lanes")
}
