package partitions

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewMetadata handles a Metadata request that names a view. It requests the source topic under the client's login, and derives the
// view's partitions from the topic's. Unless a view is listed, only Kafka's own tools see it in a list of all topics: a consumer that
// subscribes to a pattern would read a topic twice.
func (cn *Conn) viewMetadata(h wire.Header, req *kmsg.MetadataRequest) (wire.Verdict, error) {
	views := cn.cfg.Metadata.Views()
	if len(req.Topics) == 0 && (req.Topics == nil || req.Version == 0) {
		return cn.listTopics(h.ClientID, req, views)
	}
	shown := make([]*view.View, len(req.Topics))
	named := false
	for i := range req.Topics {
		shown[i] = requestedView(views, &req.Topics[i])
		named = named || shown[i] != nil
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
	}
	resp, err := cn.upstream.Metadata(h.ClientID, realMetadata(req, shown))
	if err != nil {
		return wire.Verdict{}, err
	}
	topics := make([]kmsg.MetadataResponseTopic, 0, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		if v := shown[i]; v != nil {
			topics = append(topics, cn.viewTopic(v, resp))
		} else if found := messages.FindTopic(resp, t.Topic, t.TopicID); found != nil {
			topics = append(topics, *found)
		}
	}
	resp.Topics = topics
	return wire.Verdict{Resp: resp}, nil
}

// listTopics handles a request for all topics. Real topics with a view's name are left out: a client would take their ids and sizes for
// those of the views. Listed views are added for every client. Kafka's tools get the others too, marked as internal, so that programs
// which use the same admin client to select topics by pattern skip them.
func (cn *Conn) listTopics(clientID string, req *kmsg.MetadataRequest, views *view.Image) (wire.Verdict, error) {
	tool := clients.IsTool(clientID)
	if !tool && !slices.ContainsFunc(views.Views, func(v view.View) bool { return v.Listed || cn.cfg.Metadata.HasStray(&v) }) {
		return wire.Verdict{Pass: true}, nil
	}
	resp, err := cn.upstream.Metadata(clientID, req)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic != nil && views.Named(*t.Topic) != nil })
	var topics []kmsg.MetadataResponseTopic
	for i := range views.Views {
		// Without its topic in the list, the client may not see the view.
		if v := &views.Views[i]; (tool || v.Listed) && messages.FindTopic(resp, &v.Topic, [16]byte{}) != nil {
			t := cn.viewTopic(v, resp)
			t.IsInternal = !v.Listed
			topics = append(topics, t)
		}
	}
	resp.Topics = append(resp.Topics, topics...)
	return wire.Verdict{Resp: resp}, nil
}

// requestedView returns the view that a Metadata request names, nil for any other topic. An id takes precedence over a name, as in
// Kafka.
func requestedView(views *view.Image, t *kmsg.MetadataRequestTopic) *view.View {
	switch {
	case t.TopicID != ([16]byte{}):
		return views.WithID(t.TopicID)
	case t.Topic != nil:
		return views.Named(*t.Topic)
	}
	return nil
}

// realMetadata returns the request with each view replaced by its source topic, without duplicates.
func realMetadata(req *kmsg.MetadataRequest, shown []*view.View) *kmsg.MetadataRequest {
	forwarded := *req
	forwarded.Topics = make([]kmsg.MetadataRequestTopic, 0, len(req.Topics)) // nil would mean all
	type name struct {
		id   [16]byte
		name string
	}
	seen := make(map[name]bool, len(req.Topics))
	for i := range req.Topics {
		t := req.Topics[i]
		if v := shown[i]; v != nil {
			if t.TopicID != ([16]byte{}) {
				t.TopicID = v.TopicID
			} else {
				t.Topic = &v.Topic
			}
		}
		n := name{id: t.TopicID}
		if t.Topic != nil {
			n.name = *t.Topic
		}
		if !seen[n] {
			seen[n] = true
			forwarded.Topics = append(forwarded.Topics, t)
		}
	}
	return &forwarded
}

// viewTopic derives a view's metadata from a response that has its source topic. The partitions of a stopped view have no leader, so
// that clients wait.
func (cn *Conn) viewTopic(v *view.View, resp *kmsg.MetadataResponse) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID = &v.Name, v.ID
	topic := messages.FindTopic(resp, &v.Topic, [16]byte{})
	if topic == nil {
		topic = messages.FindTopic(resp, nil, v.TopicID) // an unknown topic that was requested by id has no name
	}
	if topic == nil || topic.ErrorCode != errcode.None && topic.ErrorCode != errcode.LeaderNotAvailable {
		t.ErrorCode = errcode.UnknownTopic
		if topic != nil {
			t.ErrorCode = topic.ErrorCode
		}
		return t
	}
	t.ErrorCode = topic.ErrorCode
	t.AuthorizedOperations = topic.AuthorizedOperations &^ messages.OperationWrite
	if topic.AuthorizedOperations < 0 { // not requested
		t.AuthorizedOperations = topic.AuthorizedOperations
	}
	byNumber := make([]*kmsg.MetadataResponseTopicPartition, v.RealPartitions())
	for i := range topic.Partitions {
		if p := &topic.Partitions[i]; p.Partition >= 0 && p.Partition < v.RealPartitions() {
			byNumber[p.Partition] = p
		}
	}
	stopped := cn.cfg.Metadata.ViewStopped(v, topic, resp.Version)
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, v.Size())
	for i := range t.Partitions {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Leader = -1 // a broker that lags does not know a new partition yet
		if from := byNumber[v.Real(int32(i))]; from != nil {
			p = *from
		}
		if stopped || p.Leader < 0 {
			p.Leader, p.ErrorCode = -1, errcode.LeaderNotAvailable
		}
		p.Partition = int32(i)
		t.Partitions[i] = p
	}
	return t
}
