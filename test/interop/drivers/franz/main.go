// Command franz is the interop driver of franz-go.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

func main() { member.Run(run) }

func run(ctx context.Context, a member.Args) error {
	s, err := readSettings()
	if err != nil {
		return err
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(a.Bootstrap...),
		kgo.ConsumerGroup(a.Group),
		kgo.ConsumeTopics(strings.Split(a.Topic, ",")...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(a.Session()),
		kgo.HeartbeatInterval(member.Heartbeat),
		kgo.RebalanceTimeout(member.Rebalance),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, m map[string][]int32) { member.Assigned(m[a.Topic]) }),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, m map[string][]int32) {
			if s.commitInterval > 0 {
				commit(ctx, client)
			}
			member.Revoked(m[a.Topic])
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, m map[string][]int32) { member.Revoked(m[a.Topic]) }),
	}
	if a.Member != member.DefaultID {
		opts = append(opts, kgo.ClientID(a.Member))
	}
	if l := a.Login; l != nil {
		opts = append(opts, kgo.DialTLSConfig(l.TLS))
		if l.User != "" {
			opts = append(opts, kgo.SASL(plain.Auth{User: l.User, Pass: l.Password}.AsMechanism()))
		}
	}
	if a.Instance != "" {
		opts = append(opts, kgo.InstanceID(a.Instance))
	}
	if a.Committed() {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if strings.HasPrefix(a.Topic, "^") {
		opts = append(opts, kgo.ConsumeRegex(), kgo.MetadataMaxAge(time.Second), kgo.MetadataMinAge(100*time.Millisecond))
	}
	if a.Variant == "eager" {
		opts = append(opts, kgo.Balancers(kgo.RangeBalancer()))
	}
	if a.Variant == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer(), kgo.WithHooks(noFallback{}))
	}
	client, err := kgo.NewClient(append(opts, s.options...)...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	lastCommit := time.Now()
	for ctx.Err() == nil {
		fetches := client.PollRecords(ctx, s.maxPoll)
		fetches.EachError(func(topic string, partition int32, err error) {
			if ctx.Err() == nil {
				fmt.Fprintf(os.Stderr, "%s[%d]: %v\n", topic, partition, err)
			}
		})
		for r := range fetches.RecordsAll() {
			time.Sleep(s.handler)
			for member.Fails(r.Topic, r.Partition, r.Offset, r.Value) {
				if member.OwnFault == member.Leave {
					return errors.New("a bad record")
				}
			}
			member.Record(r.Topic, r.Partition, r.Offset, r.Key)
		}
		if fetches.NumRecords() > 0 && time.Since(lastCommit) >= s.commitInterval {
			commit(ctx, client)
			lastCommit = time.Now()
		}
		client.AllowRebalance()
	}
	if a.Variant == "consumer" && a.Instance != "" {
		return releaseInstance(ctx, client, a)
	}
	return nil
}

// releaseInstance leaves as a static member of the consumer protocol. franz-go 1.22 omits the instance id from that request, so any
// coordinator refuses it, and a restarted member would have to wait for the end of the session.
func releaseInstance(ctx context.Context, client *kgo.Client, a member.Args) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.InstanceID, req.MemberEpoch = a.Group, &a.Instance, -2
	req.MemberID, _ = client.GroupMetadata()
	if err := client.LeaveGroupContext(ctx); !errors.Is(err, kerr.InvalidRequest) {
		return err
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// noFallback ends the driver when franz-go falls back to the classic protocol, which it does silently.
type noFallback struct{}

func (noFallback) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.JoinGroup.Int16() {
		fmt.Fprintln(os.Stderr, "franz-go fell back to the classic protocol")
		os.Exit(1)
	}
}

// commit commits what was polled. A refusal is no reason to stop: the next
// owner goes on from the last commit that was taken.
func commit(ctx context.Context, client *kgo.Client) {
	// The commit of the last records may begin after SIGTERM.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	client.CommitOffsetsSync(ctx, client.UncommittedOffsets(), func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			fmt.Fprintln(os.Stderr, "commit:", err)
			return
		}
		sent, done := map[int32]int64{}, map[int32]int64{}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				sent[p.Partition] = p.Offset
			}
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					fmt.Fprintln(os.Stderr, "commit:", err)
					continue
				}
				done[p.Partition] = sent[p.Partition]
			}
		}
		member.Committed(done)
	})
}
