package acl

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Probe is a request by which Kafka says whether its sender has rights, and which changes nothing there. Any broker answers for any
// group, also for one that Kafka has never heard of.
type Probe struct {
	Req   kmsg.Request
	Names []string // of the resources that it asks about

	op Operation
}

const (
	probeMember = "coordinatord" // of no group
	// probeNames bounds the groups or topics of one probe.
	probeNames = 1000
)

// Versions of the probes: the first that can say what is wanted, or the newest without another effect.
const (
	findMany         = 4 // FindCoordinator for several groups (KIP-699)
	heartbeatVersion = 4
	endTxnVersion    = 3
	metadataVersion  = 9
	fetchVersion     = 11 // names topics, and is in every Kafka that has metadataVersion
)

// Probes returns the requests that ask for one right to each of the names. newest is the newest version of an API that the broker has.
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

// HiddenProbes returns the requests that ask for READ on topics of which Metadata tells nothing: a DENY of DESCRIBE leaves READ in
// force. They fetch a partition that no topic has, which Kafka looks for only after the right. They are kept for this case, since a
// Fetch is subject to the client's quota.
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

// fetchByName keeps a client that negotiates versions from one that needs topic ids.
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

// illegalState is what Kafka answers in the middle of a login: neither yes nor no.
const illegalState = int16(34)

// Verdicts reads the answer, for each of the names. Only an explicit no is one: any other error comes after the right.
func (p *Probe) Verdicts(answer kmsg.Response) []Verdict {
	verdicts := make([]Verdict, len(p.Names))
	one := func(code int16) {
		for i := range verdicts {
			verdicts[i] = verdictOf(code)
		}
	}
	switch resp := answer.(type) {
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
		reported := t.AuthorizedOperations != math.MinInt32 // not of a name that no topic can have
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

// readFetch takes only the expected error for a yes. A throttled response has no topics, and must not prolong an earlier yes.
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
