package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/reasontag"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// The proof of a group is Kafka's own word that the daemon's user may use the group there. It changes nothing.
//
//  1. Reading Kafka's group shows DESCRIBE on it. The same round trip asks for the user's operations on the group.
//  2. Metadata has the user's operations on the topics: those that the client names, those to which Kafka's members subscribe, and
//     those in which Kafka's group has offsets.
//
// A Kafka without an authorizer reports all operations. A broker logs a denial only if the user may not even describe the resource.

// Right is the operation that a proof asks for, on a group and on its topics.
type Right uint8

// The rights. A commit needs READ.
const (
	MayDescribe Right = iota // enough to adopt the offsets of a group without members
	MayRead                  // enough to join Kafka's group and to commit there
)

func (r Right) String() string { return [...]string{"DESCRIBE", "READ"}[r] }

// groupRights is what a read of Kafka's group adds for its proof.
type groupRights struct {
	reported, mayRead bool     // by the broker's list of operations
	subscribed        []string // the topics of the members, as far as Kafka shows them
	hidesTopic        bool     // Kafka hides the members, since the user may not describe a topic of theirs
}

// rightsRequest is a DescribeGroups whose response has the user's operations even if the group is missing or not classic.
type rightsRequest struct{ *kmsg.DescribeGroupsRequest }

// MaxVersion implements kmsg.Request.
func (rightsRequest) MaxVersion() int16 { return 5 }

// askRights returns the request that a proof adds to the first round trip of a read; none for another read.
func (r reading) askRights(names []string) []kmsg.Request {
	if !r.proves {
		return nil
	}
	return []kmsg.Request{rightsRequest{&kmsg.DescribeGroupsRequest{Groups: names, IncludeAuthorizedOperations: true}}}
}

// setRights takes the results of askRights.
func setRights(results []result, groups map[string]*Group) {
	for _, res := range results {
		if res.err != nil {
			continue
		}
		for _, d := range res.resp.(*kmsg.DescribeGroupsResponse).Groups {
			g := groups[d.Group]
			if g == nil || d.ErrorCode != 0 {
				continue
			}
			topics := make(map[string]struct{})
			for _, m := range d.Members {
				if d.ProtocolType == consumerproto.Type {
					consumerproto.ReadTopics(m.ProtocolMetadata, topics)
				}
			}
			g.rights = groupRights{
				reported: d.AuthorizedOperations > 0, mayRead: allowsRead(d.AuthorizedOperations), subscribed: slices.Collect(maps.Keys(topics)),
			}
		}
	}
}

func allowsRead(operations int32) bool { return operations&(1<<kmsg.ACLOperationRead) != 0 }

// setConsumerTopics adds the topics of consumer groups (KIP-848).
func setConsumerTopics(resp *kmsg.ConsumerGroupDescribeResponse, groups map[string]*Group) {
	for _, d := range resp.Groups {
		g := groups[d.Group]
		if g == nil {
			continue
		}
		g.rights.hidesTopic = d.ErrorCode == kerr.TopicAuthorizationFailed.Code
		for i := range d.Members {
			g.rights.subscribed = append(g.rights.subscribed, d.Members[i].SubscribedTopics...)
			for _, t := range d.Members[i].Assignment.TopicPartitions { // those of a regex
				g.rights.subscribed = append(g.rights.subscribed, t.Topic)
			}
		}
	}
}

// prover judges groups that were read with [reading.proves]. It asks Kafka about each topic once.
type prover struct {
	Client
	directory *kafka.Directory // knows views and topic ids; may be nil

	asking sync.Mutex
	lacks  map[string][]Right // by topic; it has an entry for each topic that Kafka was asked about
}

// judge returns a [proof.MissingACL], another error if Kafka cannot tell, or nil. topics are those that the group is about to use.
// Members on Kafka can only be replaced by a guard member, which needs [MayRead].
func (p *prover) judge(ctx context.Context, group string, onKafka *Group, topics []string, right Right) error {
	if onKafka.HasMembers {
		right = MayRead
	}
	onGroup := proof.MissingACL(fmt.Sprintf("%v on the group %.250s", right, group))
	switch mayRead, err := onKafka.rights.mayRead, onKafka.Err; {
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return onGroup
	case err != nil && !errors.Is(err, kerr.UnstableOffsetCommit):
		return err
	case right == MayRead:
		if !onKafka.rights.reported { // Kafka has no offsets topic yet, or is a service that reports no operations
			if mayRead, err = p.MayJoin(ctx, group); err != nil {
				return err
			}
		}
		if !mayRead {
			return onGroup
		}
	}
	if err := p.judgeTopics(ctx, slices.Concat(topics, onKafka.rights.subscribed, onKafka.Offsets.Topics()), right); err != nil {
		return err
	}
	if onKafka.rights.hidesTopic {
		return proof.MissingACL("READ on a topic of the group's members, whose name Kafka hides")
	}
	return nil
}

func (p *prover) judgeTopics(ctx context.Context, topics []string, right Right) error {
	p.asking.Lock()
	defer p.asking.Unlock()
	topics = p.realTopics(topics, right)
	if err := p.ask(ctx, slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { _, asked := p.lacks[topic]; return asked })); err != nil {
		return err
	}
	const named = 3
	switch denied := slices.DeleteFunc(topics, func(topic string) bool { return !slices.Contains(p.lacks[topic], right) }); {
	case len(denied) == 0:
		return nil
	case len(denied) == 1:
		return proof.MissingACL(fmt.Sprintf("%v on the topic %s", right, denied[0]))
	case len(denied) <= named:
		return proof.MissingACL(fmt.Sprintf("%v on the topics %s", right, strings.Join(denied, ", ")))
	default:
		return proof.MissingACL(fmt.Sprintf("%v on %d topics, such as %s", right, len(denied), strings.Join(denied[:named], ", ")))
	}
}

// realTopics replaces views by their topics, and known ids by names. It leaves out the topics of which the right is evident.
func (p *prover) realTopics(topics []string, right Right) (names []string) {
	for _, name := range topics {
		if d := p.directory; d != nil {
			v := d.Views().Named(name)
			if id, ok := proof.IDOfName(name); ok {
				v = d.Views().WithID(id)
				if known, _, ok := d.LookupID(id); ok {
					name = known
				}
			}
			if v != nil {
				name = v.Topic
			}
			if _, _, seen := d.LookupName(name); seen && right == MayDescribe && !d.Denied(name) {
				continue
			}
		}
		if name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ask adds topics to p.lacks. Kafka takes either names or ids in a request, and does not say which id it has denied.
func (p *prover) ask(ctx context.Context, topics []string) error {
	var byName, byID kmsg.MetadataRequest
	lacks := make(map[string][]Right)
	for _, topic := range topics {
		if id, ok := proof.IDOfName(topic); ok {
			byID.Topics = append(byID.Topics, kmsg.MetadataRequestTopic{TopicID: id})
			lacks[topic] = []Right{MayDescribe, MayRead}
		} else {
			byName.Topics = append(byName.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
			lacks[topic] = nil
		}
	}
	for _, req := range []*kmsg.MetadataRequest{&byName, &byID} {
		if req.Topics == nil { // it would ask for all
			continue
		}
		req.IncludeTopicAuthorizedOperations = true
		resp, err := req.RequestWith(ctx, p)
		if err != nil {
			return fmt.Errorf("cannot look up the group's topics: %w", err)
		}
		for i := range resp.Topics {
			topic := orEmpty(resp.Topics[i].Topic)
			if req == &byID {
				topic = proof.NameOfID(resp.Topics[i].TopicID)
			}
			lacks[topic] = lacksOn(&resp.Topics[i])
		}
	}
	if p.lacks == nil {
		p.lacks = make(map[string][]Right)
	}
	maps.Copy(p.lacks, lacks)
	return nil
}

// lacksOn returns the rights that Kafka denies on a topic. It says nothing about READ on a topic that does not exist.
func lacksOn(t *kmsg.MetadataResponseTopic) []Right {
	switch {
	case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return []Right{MayDescribe, MayRead}
	case t.ErrorCode == 0 && t.AuthorizedOperations >= 0 && !allowsRead(t.AuthorizedOperations):
		return []Right{MayRead}
	}
	return nil
}

// Prove judges groups as the daemon would before it takes them. A result is a [proof.MissingACL], another error if Kafka cannot tell,
// or nil.
func (c Client) Prove(ctx context.Context, right Right, groups ...string) map[string]error {
	p, results := prover{Client: c}, make(map[string]error)
	for names := range slices.Chunk(groups, batchGroups) {
		for name, onKafka := range (reading{Client: c, proves: true}).read(ctx, names) {
			results[name] = p.judge(ctx, name, onKafka, nil, right)
		}
	}
	return results
}

// Prove is [Client.Prove] for one group, with the right that the daemon's settings need. The group is about to use the topics wanted. It
// has used those of former, which count unless Kafka shows the topics of present members.
func (b *Bridge) Prove(ctx context.Context, group string, wanted, former []string) error {
	p := b.newProver()
	onKafka := reading{Client: p.Client, proves: true, queues: &b.queues, owns: b.cfg.Owns}.read(ctx, []string{group})[group]
	if len(onKafka.rights.subscribed) > 0 {
		former = nil
	}
	return p.judge(ctx, group, onKafka, slices.Concat(wanted, former), b.cfg.Right())
}

func (b *Bridge) newProver() *prover {
	return &prover{Client: Client{b.cfg.Directory.ClientFor(kafka.ForGroups)}, directory: b.cfg.Directory}
}

// RequireDaemon fails if the daemon at which the client points leaves a group on Kafka for want of an ACL, and names that. The group is
// about to use the topics. Other errors are left to later requests.
func (c Client) RequireDaemon(ctx context.Context, group string, topics ...string) error {
	fetched := kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{}}
	for _, topic := range topics {
		fetched.Topics = append(fetched.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: topic})
	}
	req := &kmsg.OffsetFetchRequest{Group: group, Groups: []kmsg.OffsetFetchRequestGroup{fetched}}
	reasontag.Put(&req.UnknownTags, "")
	for _, seed := range c.SeedBrokers() {
		if resp, err := seed.Request(ctx, fetchByName{req}); err == nil {
			if reason, refused := reasontag.Get(&resp.(*kmsg.OffsetFetchResponse).UnknownTags); refused {
				return errors.New(reason)
			}
			break
		}
	}
	return nil
}
