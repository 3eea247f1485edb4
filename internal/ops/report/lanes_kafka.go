package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/lane"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
)

// A group stays on Kafka until it has lanes, so that is where an operator's first check finds it. Kafka tells its protocol, client ids,
// topics and offsets. It does not tell how the members fetch, which the check then lists as unseen.

// kafkaCheck is the result of a check of Kafka's group.
type kafkaCheck struct {
	exists, running bool
	findings        []lane.Finding
	notes, unseen   []string
}

// checkOnKafka checks the group of a name at Kafka's own coordinator.
func (rep *Reporter) checkOnKafka(ctx context.Context, group string) (c kafkaCheck) {
	first, cancel := context.WithTimeout(ctx, rep.cfg.Directory().Patience(kafkaGroupsTimeout))
	defer cancel()
	var (
		missing proof.MissingACL
		passing []transit.Member
		topics  laneservice.TopicFacts
		asking  sync.WaitGroup
	)
	asking.Go(func() { missing = rep.parts.Homes.Driver().MissingACL(first, group) })
	d, exists, err := migrate.Client{Client: rep.cfg.Directory().Client()}.Describe(first, group)
	if exists {
		asking.Go(func() { passing = rep.parts.Homes.Passing(ctx, group) })
		asking.Go(func() { topics = rep.parts.Lanes.InspectTopics(ctx, topicsOf(&d), d.Offsets) })
		if control, isSink := lane.ControlGroup(group); isSink && rep.existsAnywhere(first, control) {
			c.findings = append(c.findings, lane.Election(control))
		}
	}
	asking.Wait()
	if missing != "" {
		c.findings = append(c.findings, lane.Finding{Kind: lane.Withheld, Cause: lane.CauseACL, Text: missing.Reason() + "; grant that first"})
	}
	switch {
	case exists:
		c.exists, c.running = true, len(d.Members) > 0
		c.judgeMembers(&d, passing)
		c.findings = append(c.findings, topics.Findings...)
		c.notes = append(c.notes, topics.Notes...)
		c.unseen = append(c.unseen, topics.Unseen...)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		c.unseen = append(c.unseen, "whether the group is on Kafka: the daemon's user may not describe it")
	case err != nil:
		c.unseen = append(c.unseen, "whether the group is on Kafka: "+err.Error())
	}
	return c
}

// runsOnKafka reports whether Kafka's group has members. A guard member only stands for those of the daemon.
func (rep *Reporter) runsOnKafka(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, kafkaGroupsTimeout)
	defer cancel()
	return migrate.Client{Client: rep.cfg.Directory().Client()}.Read(ctx, group)[group].HasMembers
}

func (rep *Reporter) existsAnywhere(ctx context.Context, group string) bool {
	if rep.node.Loop().Stores(group) {
		return true
	}
	_, exists, _ := migrate.Client{Client: rep.cfg.Directory().Client()}.Describe(ctx, group)
	return exists
}

// saramaClientID is the default of that library, for consumers and producers alike.
const saramaClientID = "sarama"

// judgeMembers adds what the description of the members shows. passing has those that use a daemon's address.
func (c *kafkaCheck) judgeMembers(d *coordinator.Description, passing []transit.Member) {
	switch {
	case d.ProtocolType != "" && d.ProtocolType != consumerproto.Type:
		c.findings = append(c.findings, lane.OwnAssignor(d.ProtocolType))
		return
	case !c.running:
		c.unseen = append(c.unseen, "its members' assignor, libraries and permissions: none is running")
		return
	case d.Consumer != nil: // the coordinator assigns for it anyway
	case d.Protocol == "":
		c.unseen = append(c.unseen, "its members' assignor and topics: the group is rebalancing; repeat the check")
	case !consumerproto.IsReplaceable(d.Protocol):
		c.findings = append(c.findings, lane.OwnAssignor(d.Protocol))
		return
	}
	direct := slices.DeleteFunc(slices.Clone(d.Members), func(m event.DescribedMember) bool {
		return slices.ContainsFunc(passing, func(p transit.Member) bool { return p.ID == m.MemberID })
	})
	if len(direct) > 0 {
		c.notes = append(c.notes, fmt.Sprintf("%d of %d members have not been seen at a daemon, such as client id %q on host %s; "+
			"all need the daemon in bootstrap.servers, for which a rolling deploy suffices", len(direct), len(d.Members), direct[0].Client.ID, direct[0].Client.Host))
	}
	if slices.ContainsFunc(d.Members, func(m event.DescribedMember) bool { return m.Client.ID == saramaClientID }) {
		c.notes = append(c.notes, "the daemon can mistake a producer for a member with sarama's default client id "+strconv.Quote(saramaClientID)+
			"; give the consumers a client.id of their own")
	}
	c.unseen = append(c.unseen, "whether its members resume at their commits, which the daemon tests before the first split",
		"their Fetch version, their READ on the topics, and producers with their client ids: check again once the daemon has taken the group")
}
