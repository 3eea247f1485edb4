package acl

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Probe is a request without side effects whose response shows whether its sender has a permission. Any broker authorizes it for any
// group, including groups that Kafka does not have.
type Probe struct {
	Req   kmsg.Request
	Names []string // the names of the resources that it checks

	kind Kind
	op   Operation
}

const (
	probeMember = "coordinatord" // a member id that no group has
	// probeNames bounds the groups or topics of one probe.
	probeNames = 1000
)

// Versions of the probes: the first with the needed fields, or the newest without side effects. An older broker gets its own newest.
const (
	findMany         = 4 // FindCoordinator for several groups (KIP-699)
	heartbeatVersion = 4
	endTxnVersion    = 3
	metadataVersion  = 9
	fetchVersion     = 11 // names topics
)

// Probes returns the requests that check one operation on each of the names. newest returns the broker's newest version of an API,
// and -1 if it lacks the API.
func Probes(kind Kind, op Operation, names []string, newest func(key int16) int16) []Probe {
	var probes []Probe
	add := func(req kmsg.Request, names ...string) {
		req.SetVersion(max(0, min(req.GetVersion(), newest(req.Key()))))
		probes = append(probes, Probe{req, names, kind, op})
	}
	switch {
	case kind == Cluster && newest(int16(kmsg.DescribeCluster)) < 0:
		add(&kmsg.MetadataRequest{Version: metadataVersion, Topics: []kmsg.MetadataRequestTopic{}, IncludeClusterAuthorizedOperations: true}, names...)
	case kind == Cluster:
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		add(req, names...)
	case kind == Transaction:
		for _, name := range names {
			add(transactionProbe(name), name)
		}
	case kind == Topic:
		for ; len(names) > 0; names = names[min(len(names), probeNames):] {
			some := names[:min(len(names), probeNames)]
			req := kmsg.NewPtrMetadataRequest()
			req.Version, req.IncludeTopicAuthorizedOperations = metadataVersion, true
			for _, name := range some {
				t := kmsg.NewMetadataRequestTopic()
				t.Topic = &name
				req.Topics = append(req.Topics, t)
			}
			add(req, some...)
		}
	case op == Describe && newest(int16(kmsg.FindCoordinator)) >= findMany:
		for ; len(names) > 0; names = names[min(len(names), probeNames):] {
			some := names[:min(len(names), probeNames)]
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.Version, req.CoordinatorKeys = findMany, some
			add(req, some...)
		}
	default:
		for _, name := range names {
			add(groupProbe(op, name), name)
		}
	}
	return probes
}

// HiddenProbes returns the requests that check READ where Metadata does not show it: a DENY of DESCRIBE hides a topic but leaves READ
// in force, and some brokers report no operations (KIP-430). They fetch partition -1, which Kafka looks up only after authorization.
// They are reserved for these cases, since a Fetch counts against the client's quota. newest is as for [Probes].
func HiddenProbes(names []string, newest func(key int16) int16) (probes []Probe) {
	for some := range slices.Chunk(names, probeNames) {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes = min(fetchVersion, newest(req.Key())), 0
		for _, name := range some {
			none := kmsg.NewFetchRequestTopicPartition()
			none.Partition = -1
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{none}})
		}
		probes = append(probes, Probe{fetchByName{req}, some, Topic, Read})
	}
	return probes
}

// fetchByName stops a client that negotiates versions from choosing one that needs topic ids.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return fetchVersion }

func groupProbe(op Operation, name string) kmsg.Request {
	switch op {
	case Read:
		req := kmsg.NewPtrHeartbeatRequest()
		req.Version, req.Group, req.MemberID = heartbeatVersion, name, probeMember
		return req
	case Delete:
		req := kmsg.NewPtrOffsetDeleteRequest() // without topics there is nothing to delete
		req.Group = name
		return req
	case Describe, Write:
	}
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version, req.CoordinatorKey = findMany-1, name
	return req
}

// illegalState is ILLEGAL_SASL_STATE, Kafka's error in the middle of a login. It says nothing about ACLs.
const illegalState = int16(34)

// Verdicts returns a verdict for each of the names. Only an authorization error is a denial: Kafka checks ACLs before it raises any
// other error.
func (p *Probe) Verdicts(partial kmsg.Response) []Verdict {
	verdicts := make([]Verdict, len(p.Names))
	one := func(code int16) {
		for i := range verdicts {
			verdicts[i] = verdictOf(code)
		}
	}
	switch resp := partial.(type) {
	case *kmsg.HeartbeatResponse:
		one(resp.ErrorCode)
	case *kmsg.EndTxnResponse:
		one(resp.ErrorCode)
	case *kmsg.OffsetDeleteResponse:
		one(resp.ErrorCode)
	case *kmsg.DescribeClusterResponse:
		if resp.ErrorCode != 0 || resp.ClusterAuthorizedOperations>>p.op&1 == 0 {
			verdicts[0] = Denied
		}
	case *kmsg.FindCoordinatorResponse:
		if resp.Version < findMany {
			one(resp.ErrorCode)
			break
		}
		found := make(map[string]Verdict, len(resp.Coordinators))
		for i := range resp.Coordinators {
			found[resp.Coordinators[i].Key] = verdictOf(resp.Coordinators[i].ErrorCode)
		}
		p.fill(verdicts, found, Unknown)
	case *kmsg.MetadataResponse:
		p.readMetadata(resp, verdicts)
	case *kmsg.FetchResponse:
		p.readFetch(resp, verdicts)
	}
	return verdicts
}

func (p *Probe) readMetadata(resp *kmsg.MetadataResponse, verdicts []Verdict) {
	if p.kind == Cluster {
		verdicts[0] = p.verdictIn(resp.AuthorizedOperations)
		return
	}
	unreported := Unknown
	if p.op == Read {
		unreported = Hidden
	}
	found := make(map[string]Verdict, len(resp.Topics))
	for i := range resp.Topics {
		switch t := &resp.Topics[i]; {
		case t.Topic == nil:
		case t.ErrorCode == codeTopicDenied && p.op == Read:
			found[*t.Topic] = Hidden
		case t.ErrorCode == codeTopicDenied:
			found[*t.Topic] = Denied
		case t.AuthorizedOperations != math.MinInt32:
			found[*t.Topic] = p.verdictIn(t.AuthorizedOperations)
		case p.op == Describe: // Metadata itself needs it
			found[*t.Topic] = Allowed
		}
	}
	p.fill(verdicts, found, unreported)
}

// verdictIn reads a set of authorized operations.
func (p *Probe) verdictIn(operations int32) Verdict {
	if operations>>p.op&1 == 0 {
		return Denied
	}
	return Allowed
}

// fill orders the verdicts of a response by the probe's names.
func (p *Probe) fill(verdicts []Verdict, found map[string]Verdict, unreported Verdict) {
	for i, name := range p.Names {
		verdicts[i] = unreported
		if v, ok := found[name]; ok {
			verdicts[i] = v
		}
	}
}

// readFetch takes only the expected error as Allowed. A throttled response has no topics, and must not extend an earlier verdict.
func (p *Probe) readFetch(resp *kmsg.FetchResponse, verdicts []Verdict) {
	codes := make(map[string]int16, len(resp.Topics))
	for i := range resp.Topics {
		if t := &resp.Topics[i]; len(t.Partitions) == 1 {
			codes[t.Topic] = t.Partitions[0].ErrorCode
		}
	}
	for i, name := range p.Names {
		switch codes[name] {
		case codeUnknownTopic:
			verdicts[i] = Allowed
		case codeTopicDenied:
			verdicts[i] = Denied
		default:
			verdicts[i] = Hidden
		}
	}
}

func verdictOf(code int16) Verdict {
	switch code {
	case codeGroupDenied, codeTransactionDenied:
		return Denied
	case illegalState:
		return Unknown
	}
	return Allowed
}
