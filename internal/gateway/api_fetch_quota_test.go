package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

// newACLStand starts a broker with the topic t, the superuser u, and the users reader and describer with that ACL on t. The daemon logs
// in as one of them.
func newACLStand(t *testing.T, daemonUser string) *stand {
	t.Helper()
	user := func(name string, ops ...kmsg.ACLOperation) kfake.Opt {
		var acls []kfake.ACL
		for _, op := range ops {
			acls = append(acls, kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: "t", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true})
		}
		return kfake.User("PLAIN", name, "p", acls...)
	}
	cluster := gateway.NewCluster(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "t"), kfake.Superuser("PLAIN", "u", "p"),
		user("reader", kmsg.ACLOperationRead, kmsg.ACLOperationDescribe), user("describer", kmsg.ACLOperationDescribe))
	s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) { c.SASL = true },
		gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: daemonUser, Password: "p"})
	s.cluster, s.access = cluster, []kgo.Opt{login}
	waitForVersions(t, s)
	return s
}

// as logs in.
func (f *fetcher) as(user string) *fetcher {
	f.t.Helper()
	f.ask(1, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	resp := f.ask(2, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00" + user + "\x00p")})
	require.Zero(f.t, resp.(*kmsg.SASLAuthenticateResponse).ErrorCode)
	return f
}

// setQuota sets the consumer_byte_rate of a user or a client-id; a nil name is the default.
func (s *stand) setQuota(kind string, name *string, rate float64) {
	s.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: kind, Name: name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "consumer_byte_rate", Value: rate}},
	}}
	resp, err := req.RequestWith(s.t.Context(), s.direct())
	require.NoError(s.t, err)
	require.Zero(s.t, resp.Entries[0].ErrorCode)
}

func TestAQuotaThrottlesAView(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newACLStand(t, "u")
		v := s.show("t.x2", "t", 1, 2)
		s.write("t", 0, keyIn(v, 0), 6000)
		s.setQuota("user", new("reader"), 1000)
		from := at{v.Name, 0, 0}
		first := s.fetcher().as("reader")
		require.NotEmpty(t, first.fetch(from)["t.x2-0"].RecordBatches)

		resp := first.do(first.request())
		require.Positive(t, resp.ThrottleMillis)
		require.Empty(t, resp.Topics)
		require.NotZero(t, resp.SessionID, "the session continues")
		require.NotEmpty(t, s.fetcher().as("u").fetch(from)["t.x2-0"].RecordBatches, "another user has no quota")

		for _, version := range []int16{4, 7, 8, 12} {
			f := s.fetcher().as("reader")
			req := f.request(from)
			req.Version = version
			resp, start := f.do(req), time.Now()
			require.Positive(t, resp.ThrottleMillis, "the user's connections share the quota")
			require.Empty(t, resp.Topics)
			require.Zero(t, resp.SessionID)
			require.NotEmpty(t, f.do(req).Topics[0].Partitions[0].RecordBatches)
			require.GreaterOrEqual(t, time.Since(start), time.Duration(resp.ThrottleMillis)*time.Millisecond, "the connection is muted")
		}
		require.NotEmpty(t, first.do(first.request()).ThrottleMillis)
		require.EqualValues(t, 6, s.srv.FetchStats().Throttled)
	})
}

// TestAConsumerKeepsItsQuota reads a view and a topic in the same fetches.
func TestAConsumerKeepsItsQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const rate, records, size = 50_000, 60, 50_000 // a merged batch is far below ten seconds of the quota
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		v := s.show("orders.x2", "orders", 1, 2)
		s.write("other", 0, nil, size)
		for i := range int32(records - 1) {
			s.write("orders", 0, keyIn(v, i%2), size)
		}
		s.setQuota("client-id", new("slow"), rate)
		took := func(clientID string) float64 {
			start := time.Now()
			cl := s.client(kgo.ClientID(clientID), kgo.ConsumeTopics(v.Name, "other"), kgo.FetchMaxBytes(3*size))
			defer cl.Close()
			for n := 0; n < records; {
				fetches := cl.PollFetches(t.Context())
				require.NoError(t, fetches.Err())
				n += fetches.NumRecords()
			}
			return time.Since(start).Seconds()
		}
		const needed = records * size / rate
		require.Less(t, took("fast"), needed/10.0)
		require.InDelta(t, needed, took("slow"), 15, "ten seconds' worth is sent at once")
	})
}

// TestMixedFetchPassesTheBrokersThrottling: Java rejects a full response that lists only some partitions.
func TestMixedFetchPassesTheBrokersThrottling(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		s.show("orders.x2", "orders", 1, 2)
		s.cluster.ControlKey(int16(kmsg.Fetch), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			req := kreq.(*kmsg.FetchRequest)
			return &kmsg.FetchResponse{Version: req.Version, ThrottleMillis: 700}, nil, len(req.Topics) > 0 && req.Topics[0].Topic == "other"
		})
		resp := s.fetcher().do(mixedFetch("orders.x2"))
		require.EqualValues(t, 700, resp.ThrottleMillis)
		require.Empty(t, resp.Topics)
	})
}
