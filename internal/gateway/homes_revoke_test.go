package gateway_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

// countingMember joins the group "g". It counts its partitions in owned, and takes a while to revoke and commit them.
func (s *stand) countingMember(owned *atomic.Int32, opts ...kgo.Opt) {
	s.client(append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.SessionTimeout(10*time.Second), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, ps map[string][]int32) { owned.Add(int32(len(ps["t"]))) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, ps map[string][]int32) { assert.Empty(s.t, ps) }),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, ps map[string][]int32) {
			if len(ps["t"]) == 0 || s.t.Context().Err() != nil {
				return
			}
			time.Sleep(4 * time.Second)
			client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{"t": {ps["t"][0]: {Epoch: -1}}},
				func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
					if assert.NoError(s.t, err) {
						assert.NoError(s.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
					}
				})
			owned.Add(-int32(len(ps["t"])))
		}))...)
}

func TestAnAbandonedTakeoverGivesThePartitionsBack(t *testing.T) {
	for name, protocol := range map[string]kgo.Opt{
		"eager": kgo.Balancers(kgo.StickyBalancer()), "cooperative": kgo.Balancers(kgo.CooperativeStickyBalancer()), "consumer": kgo.ServerSideBalancer(),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, h := newHomesStand(t, 3, refusing(kerr.InvalidRequest))
				h.Store("g", transit.Route{Kafka: true, Epoch: 1})
				var owned atomic.Int32
				const members = 5 // one has no partition
				for i := range members {
					opts := []kgo.Opt{protocol}
					if i%2 == 0 {
						opts = append(opts, kgo.InstanceID(fmt.Sprint(i)))
					}
					s.countingMember(&owned, opts...)
				}
				released := func(epoch uint64) bool {
					noted := slices.DeleteFunc(s.srv.Transit("g"), func(m transit.Member) bool { return m.ID == transit.Committers })
					return len(noted) == members && !slices.ContainsFunc(noted, func(m transit.Member) bool { return m.Released != epoch })
				}
				settle := func() {
					t.Helper()
					time.Sleep(40 * time.Second)
					require.EqualValues(t, 4, owned.Load())
					require.True(t, released(0), "%v", s.srv.Transit("g"))
				}
				settle()

				h.Store("g", transit.Route{Kafka: true, Revoke: true, Epoch: 2})
				bubble.Await(t, "the release", func() bool { return released(2) })
				require.Zero(t, owned.Load())
				time.Sleep(40 * time.Second) // beyond a session, and beyond one hold
				require.Zero(t, owned.Load())
				h.Store("g", transit.Route{Kafka: true, Epoch: 2})
				settle()

				h.Store("g", transit.Route{Kafka: true, Revoke: true, Epoch: 3})
				time.Sleep(4 * time.Second) // in the middle of the revocation
				h.Store("g", transit.Route{Kafka: true, Epoch: 3})
				settle()
			})
		})
	}
}

func TestAMemberIsReleasedOnlyAfterItsCommits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		commits := make(chan *wire.Request, 1)
		s, h := newHomesStand(t, 1, localFunc(func(r *wire.Request) {
			if r.Msg.Key() == int16(kmsg.OffsetCommit) {
				commits <- r
				return
			}
			echo(r)
		}))
		h.Store("g", transit.Route{Revoke: true, Epoch: 1})
		commit := &kmsg.OffsetCommitRequest{Version: 7, Group: "g", MemberID: "m"}
		join := &kmsg.JoinGroupRequest{
			Version: 5, Group: "g", MemberID: "m", SessionTimeoutMillis: 10_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}
		c := dialRaw(t, s.port(0))
		c.send(1, commit)
		c.send(2, join)
		synctest.Wait()
		require.Empty(t, s.srv.Transit("g"))
		echo(<-commits)
		c.receive(1, commit)
		synctest.Wait()
		require.Equal(t, []transit.Member{{ID: "m", Released: 1, Session: 10 * time.Second}}, s.srv.Transit("g"))

		h.Store("g", transit.Route{Kafka: true, Epoch: 1})
		require.Equal(t, kerr.UnknownMemberID.Code, c.receive(2, join).(*kmsg.JoinGroupResponse).ErrorCode, "from Kafka")
	})
}

func TestAHeldStaticNewcomerMustJoinAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := newHomesStand(t, 1, localFunc(echo))
		h.Store("g", transit.Route{Kafka: true})
		join := &kmsg.JoinGroupRequest{
			Version: 5, Group: "g", InstanceID: new("pod"), SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}
		c := dialRaw(t, s.port(0))
		require.Zero(t, c.ask(1, join).(*kmsg.JoinGroupResponse).ErrorCode, "its predecessor")
		h.Store("g", transit.Route{Kafka: true, Revoke: true, Epoch: 1})
		c.send(1, join)
		synctest.Wait()
		h.Store("g", transit.Route{Epoch: 2})
		require.Equal(t, kerr.NotCoordinator.Code, c.receive(1, join).(*kmsg.JoinGroupResponse).ErrorCode)
	})
}
