package gateway

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/admin"
	"github.com/coordinatord/coordinatord/internal/gateway/groups"
	"github.com/coordinatord/coordinatord/internal/gateway/partitions"
	"github.com/coordinatord/coordinatord/internal/gateway/produce"
	"github.com/coordinatord/coordinatord/wire"
)

const (
	keyProduce         = int16(kmsg.Produce)
	keyFetch           = int16(kmsg.Fetch)
	keyMetadata        = int16(kmsg.Metadata)
	keyFindCoordinator = int16(kmsg.FindCoordinator)
	keyAPIVersions     = int16(kmsg.ApiVersions)
	keySASLHandshake   = int16(kmsg.SASLHandshake)
)

// api describes the gateway's handling of one API key. The functions are in a feature's package, or in api_<name>.go.
type api struct {
	// maxVersion is the newest version that the functions were written for. A broker's newer versions are not offered: they could carry an
	// address or a view's name in a field that the gateway does not know.
	maxVersion int16

	// inspect reads a whole request, and responds to it or forwards it. Other requests are streamed to the broker.
	inspect   func(u *upstream, h wire.Header, body []byte) (wire.Verdict, error)
	inspectIf condition

	// rewrite replaces the brokers' addresses, which responses carry from version addressesFrom on.
	rewrite       func(d *Directory, version int16, body []byte) ([]byte, error)
	addressesFrom int16

	// edit changes a response, or learns from it, after rewrite. It sees each response that is read whole: those with addresses,
	// and all while editIf is met.
	edit   func(u *upstream, s wire.Slot, body []byte) ([]byte, error)
	editIf condition

	// refuse responds while no broker can be reached, mostly with NOT_LEADER_OR_FOLLOWER, after which every client keeps its records or
	// positions and retries. The response may share memory with msg. nil: the connection is closed, as a dead broker's would be.
	refuse func(u *upstream, msg kmsg.Request) (wire.Verdict, error)

	scoped      bool // also inspected for the clients of a scaled application
	discovery   bool // clients send this after a lost connection, so the response must not name a dead daemon
	brokerLocal bool // the request is about the broker that receives it, so it must not go to a fallback broker
	beforeLogin bool // a client may send the request before it has logged in
}

// anyVersion is the newest version of an API that is offered as the broker has it.
const anyVersion = math.MaxInt16

// apis is indexed by API key. It is filled by init because its functions refer back to it.
var apis []*api

func init() {
	apis = []*api{
		kmsg.Produce: {
			maxVersion: 13, inspectIf: ifPeeked, inspect: inProduce((*produce.Conn).Produce), editIf: withViews, edit: inProduce((*produce.Conn).Edit),
			rewrite: (*Directory).rewriteProduce, addressesFrom: 10, refuse: stateless(produce.Refuse),
		},
		kmsg.Fetch: {
			maxVersion: 18, inspectIf: withViewsOrLanes, scoped: true, inspect: (*upstream).inspectFetch,
			rewrite: (*Directory).rewriteFetch, addressesFrom: wire.FetchMaxOpaque + 1, refuse: refuseFetch,
		},
		kmsg.Metadata: {
			maxVersion: 13, inspectIf: withViewsOrLanes, scoped: true, inspect: inPartitions((*partitions.Conn).Metadata),
			rewrite: (*Directory).rewriteMetadata, editIf: always, edit: (*upstream).editMetadata, refuse: refuseMetadata, discovery: true,
		},
		kmsg.FindCoordinator: {
			maxVersion: 6, inspectIf: always, inspect: (*upstream).findCoordinator,
			rewrite: (*Directory).rewriteFindCoordinator, editIf: always, edit: (*upstream).editAliases, refuse: refuseFindCoordinator, discovery: true,
		},
		kmsg.DescribeCluster: {maxVersion: 2, rewrite: (*Directory).rewriteDescribeCluster},
		kmsg.DescribeQuorum:  {maxVersion: 2, rewrite: (*Directory).rewriteDescribeQuorum, addressesFrom: 2},

		kmsg.ApiVersions: {
			maxVersion: wire.APIVersionsMax, beforeLogin: true,
			inspectIf: always, inspect: (*upstream).apiVersions, editIf: always, edit: (*upstream).editAPIVersions,
		},
		kmsg.SASLHandshake:    {maxVersion: 1, beforeLogin: true, inspectIf: withLogin, inspect: (*upstream).inspectSASL, editIf: withLogin, edit: (*upstream).editSASL},
		kmsg.SASLAuthenticate: {maxVersion: 2, beforeLogin: true, inspectIf: withLogin, inspect: (*upstream).inspectSASL, editIf: withLogin, edit: (*upstream).editSASL},

		kmsg.ListOffsets:             {maxVersion: 11, inspectIf: withViewsOrLanes, scoped: true, inspect: inPartitions((*partitions.Conn).ListOffsets), refuse: stateless(partitions.RefuseListOffsets)},
		kmsg.OffsetForLeaderEpoch:    {maxVersion: 4, inspectIf: withViewsOrLanes, scoped: true, inspect: inPartitions((*partitions.Conn).OffsetForLeaderEpoch), refuse: stateless(partitions.RefuseOffsetForLeaderEpoch)},
		kmsg.AddPartitionsToTxn:      {maxVersion: 5, inspectIf: withViewsOrLanes, inspect: inProduce((*produce.Conn).AddPartitionsToTxn), refuse: stateless(produce.RefuseAddPartitionsToTxn)},
		kmsg.CreateTopics:            {maxVersion: 7, inspectIf: always, inspect: inAdmin((*admin.Conn).CreateTopics)},
		kmsg.DeleteTopics:            {maxVersion: 6, inspectIf: withViews, inspect: inAdmin((*admin.Conn).DeleteTopics)},
		kmsg.DescribeConfigs:         {maxVersion: 4, inspectIf: always, inspect: inAdmin((*admin.Conn).DescribeConfigs), brokerLocal: true},
		kmsg.AlterConfigs:            {maxVersion: 2, inspectIf: withViews, inspect: inAdmin((*admin.Conn).AlterConfigs), editIf: always, edit: inAdmin((*admin.Conn).NoteAltered), brokerLocal: true},
		kmsg.IncrementalAlterConfigs: {maxVersion: 1, inspectIf: always, inspect: inAdmin((*admin.Conn).AlterConfigs), editIf: always, edit: inAdmin((*admin.Conn).NoteAltered), brokerLocal: true},
		kmsg.CreatePartitions:        {maxVersion: 3, inspectIf: withViewsOrLanes, inspect: inAdmin((*admin.Conn).CreatePartitions)},
		kmsg.DeleteRecords:           {maxVersion: 2, inspectIf: always, inspect: inAdmin((*admin.Conn).DeleteRecords)},
		kmsg.DescribeTopicPartitions: {maxVersion: 0, inspectIf: withViewsOrLanes, scoped: true, inspect: inPartitions((*partitions.Conn).DescribeTopicPartitions)},

		// The daemon serves these three, and package groups adds Kafka's groups to the responses.
		kmsg.ListGroups:           {maxVersion: 5, brokerLocal: true},
		kmsg.DeleteGroups:         {maxVersion: 3, brokerLocal: true},
		kmsg.StreamsGroupDescribe: {maxVersion: 1, brokerLocal: true},

		kmsg.ShareGroupHeartbeat:       {maxVersion: 1, inspectIf: always, inspect: inGroups((*groups.Conn).ShareGroup), editIf: always, edit: inGroups((*groups.Conn).NoteMisdirected)},
		kmsg.AlterShareGroupOffsets:    {maxVersion: 0, inspectIf: always, inspect: inGroups((*groups.Conn).ShareGroup), editIf: always, edit: inGroups((*groups.Conn).NoteMisdirected)},
		kmsg.DeleteShareGroupOffsets:   {maxVersion: 0, inspectIf: always, inspect: inGroups((*groups.Conn).ShareGroup), editIf: always, edit: inGroups((*groups.Conn).NoteMisdirected)},
		kmsg.ShareGroupDescribe:        {maxVersion: 1, editIf: always, edit: inGroups((*groups.Conn).NoteMisdirected)},
		kmsg.DescribeShareGroupOffsets: {maxVersion: 1, editIf: always, edit: inGroups((*groups.Conn).NoteMisdirected)},
		// A member has one share session per broker. At a fallback broker, these two would disturb the session that it has there.
		kmsg.ShareFetch:       {maxVersion: 2, brokerLocal: true, rewrite: (*Directory).rewriteShareFetch, inspectIf: withViews, inspect: inGroups((*groups.Conn).ShareFetch)},
		kmsg.ShareAcknowledge: {maxVersion: 2, brokerLocal: true, rewrite: (*Directory).rewriteShareAcknowledge},

		kmsg.InitProducerID:      {maxVersion: 5, inspectIf: withGate, inspect: (*upstream).gateInitProducerID, refuse: refuseInitProducerID},
		kmsg.AddOffsetsToTxn:     {maxVersion: anyVersion, refuse: refuseAddOffsetsToTxn},
		kmsg.EndTxn:              {maxVersion: 5, inspectIf: withGate, inspect: (*upstream).gateEndTxn, refuse: refuseEndTxn},
		kmsg.AlterReplicaLogDirs: {maxVersion: anyVersion, brokerLocal: true},
		kmsg.DescribeLogDirs:     {maxVersion: anyVersion, brokerLocal: true},
	}
}

// opaque stands for every key that apis lacks.
var opaque = api{maxVersion: anyVersion}

// apiOf returns the row of any key; never nil.
func apiOf(key int16) *api {
	if key < 0 || int(key) >= len(apis) || apis[key] == nil {
		return &opaque
	}
	return apis[key]
}

func (a *api) hasAddresses(version int16) bool {
	return a.rewrite != nil && max(version, 0) >= a.addressesFrom
}

// condition says when a message is read whole. The zero value means never.
type condition uint8

const (
	always           condition = iota + 1
	withViews                  // while a view exists
	withViewsOrLanes           // while a view exists, or a topic has a lane table
	withLogin                  // if the brokers require a login
	withGate                   // if there is a TransactionGate
	ifPeeked                   // if PeekProduce selects the request
)

func (u *upstream) meets(c condition) bool {
	return c == always || c == withLogin && u.login != nil || c == withGate && u.srv.cfg.Transactions != nil ||
		(c == withViews || c == withViewsOrLanes) && len(u.srv.dir.metadata.Views().Views) > 0 ||
		c == withViewsOrLanes && u.srv.catalog.LaneTables() != nil
}

// forwardedVersions narrows a broker's versions of an API to the versions that clients are offered. False: none.
func (d *Directory) forwardedVersions(key, brokerMin, brokerMax int16) (minVersion, maxVersion int16, ok bool) {
	if wire.ClassOf(key) != wire.Passed {
		return 0, 0, false
	}
	limits := wire.PassedVersions(key, d.cfg.LeaderHints)
	minVersion, maxVersion = max(brokerMin, limits.Min), min(brokerMax, limits.Max, apiOf(key).maxVersion)
	return minVersion, maxVersion, minVersion <= maxVersion
}
