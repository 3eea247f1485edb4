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

	op Operation
}

const (
	probeMember = "coordinatord" // a member id that no group has
	// probeNames bounds the groups or topics of one probe.
	probeNames = 1000
)

// Versions of the probes: the first with the needed fields, or the newest without side effects.
const (
	findMany         = 4 // FindCoordinator for several groups (KIP-699)
	heartbeatVersion = 4
	endTxnVersion    = 3
	metadataVersion  = 9
	fetchVersion     = 11 // names topics, and is in every Kafka that has metadataVersion
)

// Probes returns the requests that check one operation on each of the names. newest returns the broker's newest version of an API.
func Probes(kind Kind, op Operation, names []string, newest func(key int16) int16) []Probe {
	var probes []Probe
	add := func(req kmsg.Request, names ...string) { probes = append(probes, Probe{req, names, op}) }
	switch {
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

// HiddenProbes returns the requests that check READ on topics that Metadata hides: a DENY of DESCRIBE leaves READ in force. They fetch
// partition -1, which Kafka looks up only after authorization. They are reserved for this case, since a Fetch counts against the
// client's quota.
func HiddenProbes(names []string) (probes []Probe) {
	for some := range slices.Chunk(names, probeNames) {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes = fetchVersion, 0
		for _, name := range some {
			none := kmsg.NewFetchRequestTopicPartition()
			none.Partition = -1
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{none}})
		}
		probes = append(probes, Probe{fetchByName{req}, some, Read})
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
		codes := make(map[string]int16, len(resp.Coordinators))
		for i := range resp.Coordinators {
			codes[resp.Coordinators[i].Key] = resp.Coordinators[i].ErrorCode
		}
		for i, name := range p.Names {
			verdicts[i] = verdictOf(codes[name])
		}
	case *kmsg.MetadataResponse:
		p.readMetadata(resp, verdicts)
	case *kmsg.FetchResponse:
		p.readFetch(resp, verdicts)
	}
	return verdicts
}

func (p *Probe) readMetadata(resp *kmsg.MetadataResponse, verdicts []Verdict) {
	refused := make(map[string]Verdict)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		reported := t.AuthorizedOperations != math.MinInt32 // not reported for an invalid topic name
		switch {
		case t.Topic == nil:
		case t.ErrorCode == codeTopicDenied && p.op == Read:
			refused[*t.Topic] = Hidden
		case t.ErrorCode == codeTopicDenied, reported && t.AuthorizedOperations>>p.op&1 == 0:
			refused[*t.Topic] = Denied
		}
	}
	for i, name := range p.Names {
		verdicts[i] = refused[name]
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
