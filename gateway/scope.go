package gateway

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// A Metadata request does not say whether a consumer or a producer sends it, and several libraries give both one client id. A producer that
// is shown lanes loses the order of its partition. So within a narrow scope the request and its connection must look like a consumer's.

// library is a client library whose consumers can be told from its producers. All requests of others are shown lanes: a Java consumer, for
// one, may ask for ever on a connection that carries nothing else.
type library struct {
	defaultID string
	signs     lane.Signs // of its members
	// combines: one client object can both consume and produce.
	combines bool
}

var (
	libRdkafka = &library{defaultID: "rdkafka", signs: lane.Declares}
	libFranz   = &library{defaultID: "kgo", signs: lane.AsksAgain, combines: true}
	libSarama  = &library{defaultID: "sarama", signs: lane.AsksBeforeJoin, combines: true}
	libKafkaJS = &library{defaultID: "kafkajs"}
)

// kafkaJSVersions are the newest that kafkajs has. It sends no software name.
var kafkaJSVersions = map[kmsg.Key]int16{kmsg.Produce: 7, kmsg.Metadata: 6}

// libraryOf returns the library that has sent a request on this connection, or nil.
func (u *upstream) libraryOf(clientID string, key kmsg.Key, version int16) *library {
	traits := u.traits.Load()
	if traits != unknownClient && traits != unnamedClient && traits != unnamedClientV0 {
		return traits.library
	}
	for _, l := range [...]*library{libRdkafka, libFranz, libSarama, libKafkaJS} {
		if clientID == l.defaultID {
			return l
		}
	}
	if newest, ok := kafkaJSVersions[key]; ok && version == newest && traits == unnamedClient {
		return libKafkaJS
	}
	return nil
}

// maxRoleGroups bounds the groups that a connection remembers.
const maxRoleGroups = 64

// role has the requests that a connection has carried. It belongs to the goroutine that reads from the client.
type role struct {
	groups   []string // those that it has looked up or acted in; only appended to
	consumes bool     // it has fetched, or acted as a member
	hasLanes bool     // it has listed the offsets of a lane
	produces bool

	openedAt time.Time // zero after the first Metadata request
	// spare: its first Metadata request came long after it was opened. kafkajs opens such a connection beside each one for fetches.
	spare       bool
	autoCreates bool // a Metadata request has allowed the creation of topics
}

// spareAfter is far more than a client takes to log in and send the request for which it has connected.
const spareAfter = 10 * time.Second

// noteKey takes the requests whose API alone shows a role.
func (r *role) noteKey(key int16) {
	switch key {
	case keyFetch:
		r.consumes = true
	case keyProduce, int16(kmsg.InitProducerID), int16(kmsg.AddPartitionsToTxn), int16(kmsg.AddOffsetsToTxn), int16(kmsg.EndTxn), keyTxnOffsetCommit:
		r.produces = true
	case keyMetadata:
		if !r.openedAt.IsZero() {
			r.spare, r.openedAt = time.Since(r.openedAt) > spareAfter, time.Time{}
		}
	}
}

func (r *role) noteGroup(group string) {
	if len(r.groups) < maxRoleGroups && !slices.Contains(r.groups, group) {
		r.groups = append(r.groups, strings.Clone(group))
	}
}

// noteLookup takes a FindCoordinator request.
func (u *upstream) noteLookup(clientID string, req *kmsg.FindCoordinatorRequest) {
	if req.CoordinatorType == messages.CoordinatorTransaction {
		u.role.produces = true
		return
	}
	if req.Version < 4 {
		u.role.noteGroup(req.CoordinatorKey)
	}
	for _, group := range req.CoordinatorKeys {
		u.role.noteGroup(group)
	}
	u.noteAutoCreation(clientID)
}

func (u *upstream) noteAutoCreation(clientID string) {
	if r := &u.role; r.autoCreates && !r.produces && (r.consumes || len(r.groups) > 0) {
		u.srv.activity.note(lane.AutoCreates, u.sender(clientID), anyTopic, time.Now())
	}
}

// noteMember takes a member's request.
func (r *role) noteMember(msg kmsg.Request) {
	r.consumes = true
	member, _, _ := messages.GroupOf(msg)
	r.noteGroup(member.Group)
}

// requester is the sender of a request for metadata, as of that request. It is never changed.
type requester struct {
	lane.Client
	role
	library   *library // may be nil
	bootstrap bool     // the connection is to the bootstrap port, where every client begins
	named     bool     // the request names its topics
	noCreate  bool     // it has allow_auto_topic_creation=false
	publishes bool     // it may come from a producer of dead letters
}

// adminRequester returns the sender of a request other than Metadata.
func (u *upstream) adminRequester(clientID string) *requester {
	return &requester{Client: u.sender(clientID), role: u.role, library: u.libraryOf(clientID, kmsg.DescribeTopicPartitions, 0), bootstrap: true}
}

func (u *upstream) metadataRequester(clientID string, req *kmsg.MetadataRequest) *requester {
	const versionAutoCreation = 4
	q := &requester{
		Client: u.sender(clientID), role: u.role, library: u.libraryOf(clientID, kmsg.Metadata, req.Version), bootstrap: u.broker < 0,
		named: len(req.Topics) > 0, noCreate: req.Version >= versionAutoCreation && !req.AllowAutoTopicCreation,
	}
	// Java's producers allow the creation of topics, and its admin clients do not.
	q.publishes = q.named && u.mayPublish(clientID) && (!q.noCreate || producerID.MatchString(clientID))
	if q.library == libRdkafka && q.named && !q.noCreate {
		u.role.autoCreates = true
		u.noteAutoCreation(clientID)
	}
	return q
}

// The client ids that Java, Spring Boot and the Python libraries give to producers and to consumers.
var (
	producerID = regexp.MustCompile(`(^|-)producer-\d+$`)
	consumerID = regexp.MustCompile(`^consumer-.+-|-consumer$`)
)

// mayPublish reports whether a client counts as a producer for [lane.ProducersAt]. A Java consumer with a client id of its own does, on all
// its connections: it cannot be told from a producer at its first request, and a count that changes would make its group rebalance.
func (u *upstream) mayPublish(clientID string) bool {
	return u.traits.Load().java && !consumerID.MatchString(clientID) || producerID.MatchString(clientID)
}

// countFor returns the [lane.ScopedClient.Count] that applies to a request. hidden says that the client is a scoped client, and the request does not
// look like a consumer's.
func (s *Server) countFor(q *requester, t *lane.Table) (count int32, hidden bool) {
	if reach, ok := t.ReachOf(q.Client); ok {
		if hidden = !s.reaches(q, t, reach); !hidden {
			count = t.CountOf(q.Client)
		}
	}
	if q.publishes {
		count = max(count, t.CountOf(lane.ProducersAt(q.Host)))
	}
	return count, hidden
}

// reaches reports whether a request of a scoped client is shown the lanes. This daemon's own observations count before the leader has stored them.
func (s *Server) reaches(q *requester, t *lane.Table, reach lane.Reach) bool {
	if reach == 0 || q.library == nil {
		return true
	}
	scopedClient := q.Client
	if anyHost := (lane.Client{ID: q.ID}); t.CountOf(anyHost) > 0 {
		scopedClient = anyHost
	}
	signs := s.Activity(scopedClient, t.Topic, t.ID).Signs
	alone := !reach.Has(lane.HasProducer) && !signs.Has(lane.Produced)
	switch {
	case signs.Has(lane.NeedsCount):
		return true
	case q.library.combines:
		// A consumer of another topic may well produce to this one.
		if q.hasLanes || len(q.groups) == maxRoleGroups || slices.ContainsFunc(q.groups, func(group string) bool { return s.catalog.MayHoldLanes(group, t.Topic) }) {
			return true
		}
	case q.consumes:
		return true
	case q.produces:
		return false
	case q.library == libRdkafka:
		// A transactional producer looks up groups too.
		if q.noCreate || len(q.groups) > 0 && (alone || reach.Has(lane.Missed)) {
			return true
		}
	case len(q.groups) > 0 || q.hasLanes:
		return true
	}
	switch {
	case q.bootstrap:
		return false
	case q.library == libSarama: // its producers name a topic only after an error
		return q.named && reach.Has(lane.Rejoining) && (alone || !q.produces)
	case q.library == libKafkaJS && (q.spare || alone && q.ID != q.library.defaultID):
		return true
	}
	return alone && reach.Has(lane.Missed)
}

// noteCount is countFor for a Metadata response that is being sent.
func (s *Server) noteCount(q *requester, t *lane.Table) int32 {
	count, hidden := s.countFor(q, t)
	if count > 0 {
		s.activity.note(lane.Shown, q.Client, t.Topic, time.Now())
		if q.publishes {
			s.activity.note(lane.Shown, lane.ProducersAt(q.Host), t.Topic, time.Now())
		}
	}
	if hidden && (q.library.combines || !q.produces) {
		s.activity.note(lane.Hidden, q.Client, t.Topic, time.Now())
	}
	return count
}
