// Package groupinfo describes a group of any type to the operator's commands, through Kafka's APIs. Each type has its own API, and the
// others report such a group as missing.
package groupinfo

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Group is a described group. The zero value stands for one that does not exist.
type Group struct {
	State     string
	Members   int
	Instances int                // the processes of the members, if they are threads of Kafka Streams
	Topology  *topology.Topology // nil unless it is a streams group of the daemon
	// Description is the one that a member of a streams group has sent; nil if the daemon has none.
	Description *description.Description
	ClientIDs   []string // of the members, if they are threads of Kafka Streams
}

// InUse reports whether the group has members, or is about to.
func (g Group) InUse() bool { return g.State != "" && g.State != "Empty" && g.State != "Dead" }

// Describe returns a classic, consumer or streams group. An error for the group itself is a [*kerr.Error].
func Describe(ctx context.Context, client *kgo.Client, name string) (Group, error) {
	admin := kadm.NewClient(client)
	classic, err := admin.DescribeGroups(ctx, name)
	g := Group{State: classic[name].State, Members: len(classic[name].Members)}
	if classic[name].Protocol == consumerproto.StreamsAssignor {
		g.Instances = instances(classic[name].Members, classicProcess)
		for _, m := range classic[name].Members {
			g.ClientIDs = append(g.ClientIDs, m.ClientID)
		}
	}
	if err = cmp.Or(err, classic[name].Err); ofOtherType(classic[name]) {
		var consumer kadm.DescribedConsumerGroups
		consumer, err = admin.DescribeConsumerGroups(ctx, name)
		g = Group{State: consumer[name].State, Members: len(consumer[name].Members)}
		if err = cmp.Or(err, consumer[name].Err); errors.Is(err, kerr.GroupIDNotFound) {
			g, err = describeStreams(ctx, client, name)
		}
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return Group{}, nil
	}
	return g, err
}

// ofOtherType reports whether DescribeGroups has found a group that is not classic.
func ofOtherType(g kadm.DescribedGroup) bool {
	return strings.Contains(g.ErrMessage, "not a classic group")
}

// Consuming lists the groups that can have offsets of topics. Those that the daemon lists on Kafka's behalf are left out.
func Consuming(ctx context.Context, client *kgo.Client) (names []string, err error) {
	admin := kadm.NewClient(client)
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	var streams []string
	for _, g := range listed.Sorted() {
		switch g.ProtocolType {
		case "", consumerproto.Type:
			names = append(names, g.Group)
		case image.StreamsProtocolType:
			streams = append(streams, g.Group)
		}
	}
	if streams == nil {
		return names, nil
	}
	described, err := admin.DescribeGroups(ctx, streams...)
	for _, g := range described.Sorted() {
		if ofOtherType(g) || !errors.Is(g.Err, kerr.GroupIDNotFound) {
			names = append(names, g.Group)
		}
	}
	return names, err
}

// describeStreams asks any broker: kgo does not route this request, and every port of the daemon serves it.
func describeStreams(ctx context.Context, client *kgo.Client, name string) (Group, error) {
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}, IncludeTopologyDescription: true}
	streamsproto.RequestStored(req)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return Group{}, err
	}
	if len(resp.Groups) != 1 {
		return Group{}, errors.New("the response to StreamsGroupDescribe omits the group")
	}
	g := &resp.Groups[0]
	processes := instances(g.Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) string { return m.ProcessID })
	described := Group{State: g.State, Members: len(g.Members), Instances: processes, Topology: streamsproto.Stored(g), Description: description.FromGroup(g)}
	for i := range g.Members {
		described.ClientIDs = append(described.ClientIDs, g.Members[i].ClientID)
	}
	return described, kerr.ErrorForCode(g.ErrorCode)
}

func instances[M any](members []M, process func(M) string) int {
	processes := map[string]bool{}
	for _, m := range members {
		processes[process(m)] = true
	}
	return len(processes)
}

func classicProcess(m kadm.DescribedGroupMember) string {
	if subscription, ok := m.Join.AsConsumer(); ok {
		return consumerproto.StreamsProcess(subscription.UserData)
	}
	return ""
}
