package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// ownViews changes the views of one gateway.
type ownViews struct {
	mu  sync.Mutex
	dir *gateway.Directory
	err error

	starts []int64 // of the last update
}

// fail has later changes end with an error; nil: with none.
func (o *ownViews) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
}

// begins returns what the last update told of the logs.
func (o *ownViews) begins() []int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.starts
}

func (o *ownViews) Create(_ context.Context, v view.View) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	v.ID = [16]byte{0xfe, byte(len(o.dir.Known().Views().Views))}
	if err := o.dir.Known().Views().Admits(&v); err != nil {
		return err
	}
	o.dir.Known().SetViews(o.dir.Known().Views().With(v))
	return nil
}

func (o *ownViews) Update(_ context.Context, v view.View, starts []int64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	o.starts = starts
	if v.ID == ([16]byte{}) {
		v.ID = [16]byte{0xff}
	}
	o.dir.Known().SetViews(o.dir.Known().Views().With(v))
	return nil
}

func (o *ownViews) Delete(_ context.Context, name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dir.Known().Views().Named(name) == nil {
		return fmt.Errorf("%w: %s", view.ErrUnknown, name)
	}
	o.dir.Known().SetViews(o.dir.Known().Views().Without(name))
	return nil
}

// newViewStand is a stand whose clients can make views.
func newViewStand(t *testing.T, opts ...kfake.Opt) (*stand, *ownViews) {
	own := &ownViews{}
	s := newStand(t, 1, localFunc(echo), func(cfg *gateway.Config) { cfg.Views = own }, opts...)
	own.mu.Lock()
	defer own.mu.Unlock()
	own.dir = s.dir
	return s, own
}

func declaration(of, factor string) map[string]*string {
	return map[string]*string{view.ConfigOf: &of, view.ConfigFactor: &factor}
}

// TestAViewIsDeclaredAsATopic: it is there at once, is read, and goes as a topic goes.
func TestAViewIsDeclaredAsATopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newViewStand(t, kfake.SeedTopics(3, "orders"))
		admin := kadm.NewClient(s.client())
		made, err := admin.CreateTopic(t.Context(), -1, -1, declaration("orders", "4"), "orders.x4")
		require.NoError(t, err, made.ErrMessage)
		require.Equal(t, int32(12), made.NumPartitions)
		require.Equal(t, "4", *made.Configs[view.ConfigFactor].Value)
		topics, err := admin.ListTopics(t.Context(), "orders.x4")
		require.NoError(t, err)
		require.Len(t, topics["orders.x4"].Partitions, 12)
		require.Equal(t, made.ID, topics["orders.x4"].ID)
		require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
		require.Len(t, s.consume(1, kgo.ConsumeTopics("orders.x4")), 1)

		described, err := admin.DescribeTopicConfigs(t.Context(), "orders", "orders.x4")
		require.NoError(t, err)
		configs := map[string]map[string]string{}
		for _, d := range described {
			require.NoError(t, d.Err)
			configs[d.Name] = map[string]string{}
			for _, c := range d.Configs {
				configs[d.Name][c.Key] = c.MaybeValue()
			}
		}
		require.Equal(t, "orders", configs["orders.x4"][view.ConfigOf])
		require.Equal(t, configs["orders"]["retention.ms"], configs["orders.x4"]["retention.ms"])
		require.NotContains(t, configs["orders"], view.ConfigOf)

		deleted, err := admin.DeleteTopics(t.Context(), "orders.x4", "ghost")
		require.NoError(t, err)
		require.NoError(t, deleted["orders.x4"].Err)
		require.ErrorIs(t, deleted["ghost"].Err, kerr.UnknownTopicOrPartition)
		require.Empty(t, s.dir.Known().Views().Views)
		topics, err = admin.ListTopics(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"orders"}, topics.Names(), "Kafka has had no topic for the view")
	})
}

// TestAViewIsDeclaredBesideTopics: one request makes a topic and its view.
func TestAViewIsDeclaredBesideTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newViewStand(t)
		c := dialRaw(t, s.port(0))
		c.ask(0, kmsg.NewPtrApiVersionsRequest()) // as clients begin
		s.hearsLate()
		for version := int16(2); version <= 7; version++ {
			topic := fmt.Sprint("t", version)
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Version, req.TimeoutMillis = version, 10_000
			for _, name := range []string{topic + ".x2", topic} {
				asked := kmsg.NewCreateTopicsRequestTopic()
				asked.Topic, asked.NumPartitions, asked.ReplicationFactor = name, 1, 1
				if name != topic {
					asked.NumPartitions = 2
					for k, v := range declaration(topic, "2") {
						asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: v})
					}
				}
				req.Topics = append(req.Topics, asked)
			}
			resp := c.ask(int32(version), req).(*kmsg.CreateTopicsResponse)
			require.Len(t, resp.Topics, 2)
			for _, made := range resp.Topics {
				require.Zero(t, made.ErrorCode, "%s: %v", made.Topic, made.ErrorMessage)
			}
			require.NotNil(t, s.dir.Known().Views().Named(topic+".x2"))
		}
	})
}

// hearsLate has the broker know nothing of a topic when it is asked the first two times: the controller has made it, and brokers hear of that
// a little later.
func (s *stand) hearsLate() {
	asked := map[string]int{}
	s.cluster.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		req := kreq.(*kmsg.MetadataRequest)
		if !req.IncludeTopicAuthorizedOperations || len(req.Topics) != 1 {
			return nil, nil, false
		}
		if name := *req.Topics[0].Topic; asked[name] < 2 {
			asked[name]++
		} else {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		unknown := kmsg.NewMetadataResponseTopic()
		unknown.Topic, unknown.ErrorCode, unknown.AuthorizedOperations = req.Topics[0].Topic, kerr.UnknownTopicOrPartition.Code, 0xff8
		resp.Topics = append(resp.Topics, unknown)
		return resp, nil, true
	})
}

// TestAViewOfATopicThatIsNew: another request has made the topic a moment ago.
func TestAViewOfATopicThatIsNew(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newViewStand(t, kfake.SeedTopics(3, "orders"))
		s.hearsLate()
		made, err := kadm.NewClient(s.client()).CreateTopic(t.Context(), -1, -1, declaration("orders", "4"), "orders.x4")
		require.NoError(t, err, made.ErrMessage)
		require.Equal(t, int32(12), made.NumPartitions)
	})
}

// TestDeclarationsThatCannotBe: each is refused with a sentence, and nothing is made, neither here nor in Kafka.
func TestDeclarationsThatCannotBe(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, own := newViewStand(t, kfake.SeedTopics(3, "orders", "other"))
		s.cluster.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			req := kreq.(*kmsg.MetadataRequest)
			if len(req.Topics) != 1 || req.Topics[0].Topic == nil || *req.Topics[0].Topic != "__consumer_offsets" {
				return nil, nil, false
			}
			resp, topic := req.ResponseKind().(*kmsg.MetadataResponse), kmsg.NewMetadataResponseTopic()
			topic.Topic, topic.IsInternal, topic.AuthorizedOperations = req.Topics[0].Topic, true, 0xff8
			topic.Partitions = make([]kmsg.MetadataResponseTopicPartition, 50)
			resp.Topics = append(resp.Topics, topic)
			return resp, nil, true
		})
		s.show("orders.x4", "orders", 3, 4)
		before := s.dir.Known().Views()
		admin := kadm.NewClient(s.client())
		only := declaration("orders", "2")
		delete(only, view.ConfigFactor)
		vague := declaration("orders", "2")
		vague[view.ConfigListed] = new("maybe")
		more := declaration("orders", "2")
		more["retention.ms"] = new("1")
		for name, tt := range map[string]struct {
			view       string
			partitions int32
			configs    map[string]*string
			is         error
			says       string
		}{
			"factor 0":         {"v", -1, declaration("orders", "0"), kerr.InvalidConfig, "the factor 0 is below 2"},
			"factor 1":         {"v", -1, declaration("orders", "1"), kerr.InvalidConfig, "the factor 1 is below 2"},
			"factor 100000":    {"v", -1, declaration("orders", "100000"), kerr.InvalidConfig, "3 partitions times 100000 are 300000, and a view has at most 10000"},
			"no number":        {"v", -1, declaration("orders", "many"), kerr.InvalidConfig, `view.factor: "many" is not a 32-bit integer`},
			"no boolean":       {"v", -1, vague, kerr.InvalidConfig, "view.listed must be true or false"},
			"no factor":        {"v", -1, only, kerr.InvalidConfig, "a view needs both settings"},
			"another setting":  {"v", -1, more, kerr.InvalidConfig, "a view has no setting retention.ms"},
			"other partitions": {"v", 7, declaration("orders", "2"), kerr.InvalidPartitions, "has 6, not 7"},
			"of a view":        {"v", -1, declaration("orders.x4", "2"), kerr.InvalidConfig, "view.of: orders.x4 is a view itself"},
			"of nothing":       {"v", -1, declaration("ghost", "2"), kerr.InvalidConfig, "view.of: there is no topic ghost"},
			"of Kafka's own":   {"v", -1, declaration("__consumer_offsets", "2"), kerr.InvalidConfig, "view.of: __consumer_offsets is an internal topic"},
			"of no name":       {"v", -1, declaration("a b", "2"), kerr.InvalidConfig, `view.of: "a b" is not a valid topic name`},
			"name of a topic":  {"other", -1, declaration("orders", "2"), kerr.TopicAlreadyExists, ""},
			"name of a view":   {"orders.x4", -1, declaration("orders", "2"), kerr.TopicAlreadyExists, "it shows orders"},
			"topic on a view":  {"orders.x4", 1, nil, kerr.TopicAlreadyExists, "it shows orders"},
		} {
			made, err := admin.CreateTopic(t.Context(), tt.partitions, -1, tt.configs, tt.view)
			require.ErrorIs(t, err, tt.is, name)
			require.Contains(t, made.ErrMessage, tt.says, name)
		}
		for err, code := range map[error]error{
			view.ErrNoLeader: kerr.RequestTimedOut, context.DeadlineExceeded: kerr.RequestTimedOut,
		} {
			own.fail(err)
			made, got := admin.CreateTopic(t.Context(), -1, -1, declaration("orders", "2"), "v")
			require.ErrorIs(t, got, code)
			require.Contains(t, made.ErrMessage, err.Error())
		}
		own.fail(nil)
		checked, err := admin.ValidateCreateTopics(t.Context(), -1, -1, declaration("orders", "2"), "v")
		require.NoError(t, err)
		require.NoError(t, checked["v"].Err)
		require.Same(t, before, s.dir.Known().Views())
		topics, err := admin.ListTopics(t.Context())
		require.NoError(t, err)
		require.Equal(t, "orders other", strings.Join(topics.Names(), " "))
	})
}

// TestNothingIsHalfDoneWithoutKafka: whoever creates, updates, describes or deletes a view hears that Kafka does not answer, and the views stay as
// they are.
func TestNothingIsHalfDoneWithoutKafka(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newViewStand(t, kfake.SeedTopics(1, "orders"))
		s.show("orders.x2", "orders", 1, 2)
		before := s.dir.Known().Views()
		c := dialRaw(t, s.port(0))
		c.ask(0, kmsg.NewPtrApiVersionsRequest()) // as clients begin
		s.cluster.Close()
		const silent = "Kafka does not respond: try again later"
		for name, configs := range map[string]map[string]*string{"orders.x3": declaration("orders", "3"), "orders.x2": {view.ConfigUpdate: new("true")}} {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Version, req.TimeoutMillis = 7, 10_000
			asked := kmsg.NewCreateTopicsRequestTopic()
			asked.Topic, asked.NumPartitions, asked.ReplicationFactor = name, -1, -1
			for k, v := range configs {
				asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: v})
			}
			req.Topics = append(req.Topics, asked)
			resp := c.ask(1, req).(*kmsg.CreateTopicsResponse)
			require.Equal(t, kerr.RequestTimedOut.Code, resp.Topics[0].ErrorCode)
			require.Equal(t, silent, *resp.Topics[0].ErrorMessage)
		}
		describe := kmsg.NewPtrDescribeConfigsRequest()
		describe.Version = 4
		describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders.x2"}}
		described := c.ask(2, describe).(*kmsg.DescribeConfigsResponse)
		require.Equal(t, "orders.x2", described.Resources[0].ResourceName)
		require.Equal(t, silent, *described.Resources[0].ErrorMessage)
		remove := kmsg.NewPtrDeleteTopicsRequest()
		remove.Version, remove.TimeoutMillis = 6, 10_000
		remove.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders.x2")}}
		removed := c.ask(3, remove).(*kmsg.DeleteTopicsResponse)
		require.Equal(t, silent, *removed.Topics[0].ErrorMessage)
		require.Same(t, before, s.dir.Known().Views())
	})
}

// TestAViewIsUpdated: it serves while its topic has grown, keeps its numbers in an update, and gets others only when that is asked for.
func TestAViewIsUpdated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, own := newViewStand(t, kfake.SeedTopics(2, "orders"))
		v := s.show("orders.x4", "orders", 2, 4)
		admin := kadm.NewClient(s.client())
		update := map[string]*string{view.ConfigUpdate: new("true")}
		require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 0, Value: []byte("v")}).FirstErr())
		_, err := admin.UpdatePartitions(t.Context(), 3, "orders")
		require.NoError(t, err)
		require.NoError(t, s.dir.Known().RefreshTopics(t.Context(), []string{"orders"}, nil))
		require.NoError(t, s.dir.Known().ViewState(v))
		checked, err := admin.ValidateCreateTopics(t.Context(), -1, -1, update, "orders.x4")
		require.NoError(t, err)
		require.NoError(t, checked["orders.x4"].Err)
		require.Nil(t, own.begins())
		updated, err := admin.CreateTopic(t.Context(), -1, -1, update, "orders.x4")
		require.NoError(t, err, updated.ErrMessage)
		require.Equal(t, int32(12), updated.NumPartitions)
		require.Equal(t, []int64{0, 0, 0}, own.begins())
		require.Equal(t, "2x4,3x4", *updated.Configs[view.ConfigLayout].Value)
		require.Equal(t, v.ID, [16]byte(updated.ID))
		update[view.ConfigListed] = new("TRUE")
		updated, err = admin.CreateTopic(t.Context(), -1, -1, update, "orders.x4")
		require.NoError(t, err, updated.ErrMessage)
		require.Equal(t, v.ID, [16]byte(updated.ID))
		update = map[string]*string{view.ConfigUpdate: new("true"), view.ConfigRenumber: new("true")}
		updated, err = admin.CreateTopic(t.Context(), -1, -1, update, "orders.x4")
		require.NoError(t, err, updated.ErrMessage)
		require.Equal(t, &view.View{Name: v.Name, ID: [16]byte{0xff}, Topic: v.Topic, TopicID: v.TopicID, Partitions: 3, Factor: 4, Listed: true}, s.dir.Known().Views().Named(v.Name))

		own.fail(fmt.Errorf("%w: stop the members of group g first", view.ErrRead))
		updated, err = admin.CreateTopic(t.Context(), -1, -1, update, "orders.x4")
		require.ErrorIs(t, err, kerr.GroupSubscribedToTopic)
		require.Equal(t, "the view is being read: stop the members of group g first", updated.ErrMessage)
		updated, err = admin.CreateTopic(t.Context(), -1, -1, update, "ghost")
		require.ErrorIs(t, err, kerr.UnknownTopicOrPartition)
		require.Equal(t, "there is no view ghost", updated.ErrMessage)
		update[view.ConfigFactor] = new("8")
		updated, err = admin.CreateTopic(t.Context(), -1, -1, update, "orders.x4")
		require.ErrorIs(t, err, kerr.InvalidConfig)
		require.Contains(t, updated.ErrMessage, "a view keeps its topic and its factor")
	})
}

// TestATopicOfAViewsName: one that appears later, and is empty, does not stop the view. Through the gateway the name is the view's, and the topic's again once the view
// has gone.
func TestATopicOfAViewsName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newViewStand(t, kfake.SeedTopics(1, "orders"))
		v := s.show("orders.x2", "orders", 1, 2)
		direct := s.direct()
		_, err := kadm.NewClient(direct).CreateTopic(t.Context(), 5, 1, nil, "orders.x2")
		require.NoError(t, err)
		s.dir.Known().SetViews(s.dir.Known().Views()) // has it look at the names
		bubble.Await(t, "the state of the view", func() bool { return s.dir.Known().HasStray(v) })
		require.NoError(t, s.dir.Known().ViewState(v))
		all, err := kadm.NewClient(s.client()).ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"orders"}, all.Names())
		all, err = kadm.NewClient(s.client(kgo.ClientID("adminclient-1"))).ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		require.Equal(t, v.ID, [16]byte(all["orders.x2"].ID))

		admin := kadm.NewClient(s.client())
		updated, err := admin.CreateTopic(t.Context(), -1, -1, map[string]*string{view.ConfigUpdate: new("true")}, "orders.x2")
		require.NoError(t, err, updated.ErrMessage)
		deleted, err := admin.DeleteTopic(t.Context(), "orders.x2")
		require.NoError(t, err, deleted.ErrMessage)
		topics, err := admin.ListTopics(t.Context(), "orders.x2")
		require.NoError(t, err)
		require.Len(t, topics["orders.x2"].Partitions, 5, "the topic is still there")
	})
}
