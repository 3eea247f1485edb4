package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/report"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/raftstore"
)

// inspectFlags are the flags of inspect.
type inspectFlags struct {
	dir     string
	group   string
	entries bool
	inUse   bool
	output  format
}

func (a *app) inspectCommand() *cobra.Command {
	f := inspectFlags{output: formatText}
	cmd := &cobra.Command{
		Use:   "inspect --data-dir DIR",
		Short: "Read the data directory of a stopped daemon",
		Long: `Reads a data directory without changing it. It shows the node's identity, and
the groups as the next start would load them: from the on-disk copy of the state
and the log entries after it. A directory in use is refused, unless --in-use is
given, which reads its newest snapshot. That snapshot may be old.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error {
			if f.dir == "" {
				return usagef("--data-dir: a directory to read is required")
			}
			if f.entries && f.group != "" {
				return usagef("--entries and --group are mutually exclusive")
			}
			if f.entries && f.inUse {
				return usagef("--entries and --in-use are mutually exclusive: the log of a directory in use cannot be read")
			}
			return a.inspect(&f)
		}),
	}
	fs := cmd.Flags()
	fs.StringVar(&f.dir, "data-dir", "", "the daemon's data directory")
	fs.StringVar(&f.group, "group", "", "show this group's members and offsets")
	fs.BoolVar(&f.entries, "entries", false, "show the log entries after the on-disk copy instead of the groups")
	fs.BoolVar(&f.inUse, "in-use", false, "read the newest snapshot of a running daemon's directory")
	for _, name := range []string{"group", "entries", "in-use"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	registerOutput(cmd, &f.output)
	return cmd
}

// inspection is the JSON output of inspect.
type inspection struct {
	NodeID    uint64            `json:"node_id"`
	ClusterID string            `json:"cluster_id"`
	Format    int               `json:"format"`
	LogStore  string            `json:"log_store"`
	Source    string            `json:"source"` // the file or snapshot that the state was read from
	Index     uint64            `json:"index"`  // of the last entry in Source
	Term      uint64            `json:"term"`
	Applied   uint64            `json:"applied"` // the index after replaying the log
	Faults    []string          `json:"faults,omitempty"`
	Snapshots []inspectSnapshot `json:"snapshots"`
	Nodes     []inspectNode     `json:"nodes,omitempty"` // the cluster's nodes
	Views     []inspectView     `json:"views,omitempty"`
	Groups    []inspectGroup    `json:"groups,omitempty"`
	Topics    []inspectTopic    `json:"topics,omitempty"`
	Entries   []inspectEntry    `json:"entries,omitempty"`

	LaneModes  []inspectLaneMode  `json:"lane_modes,omitempty"`
	LaneTables []inspectLaneTable `json:"lane_tables,omitempty"`
}

type inspectSnapshot struct {
	ID    string `json:"id"`
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Bytes int64  `json:"bytes"`
}

type inspectTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"` // hexadecimal
	Partitions int32  `json:"partitions"`
}

type inspectGroup struct {
	Group        string             `json:"group"`
	State        string             `json:"state"` // as Kafka names it
	Sequence     uint64             `json:"sequence"`
	Generation   int32              `json:"generation"`
	ProtocolType string             `json:"protocol_type"`
	Protocol     string             `json:"protocol"`
	Leader       string             `json:"leader"`
	Since        string             `json:"since"` // when the state was entered
	Members      []inspectMember    `json:"members"`
	Offsets      []inspectOffset    `json:"offsets"`
	Shared       *inspectRangeGroup `json:"shared,omitempty"` // absent: it never was a range group

	Staged []httpapi.StagedOffset `json:"staged,omitempty"`
}

type inspectMember struct {
	MemberID           string `json:"member_id"`
	InstanceID         string `json:"instance_id,omitempty"`
	ClientID           string `json:"client_id"`
	Host               string `json:"host"`
	SessionTimeoutMs   int32  `json:"session_timeout_ms"`
	RebalanceTimeoutMs int32  `json:"rebalance_timeout_ms"`
	AssignmentBytes    int    `json:"assignment_bytes"`
	Tasks              string `json:"tasks,omitempty"` // in a streams group
}

type inspectOffset struct {
	Topic       string `json:"topic"`
	TopicID     string `json:"topic_id"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata,omitempty"`
	Committed   string `json:"committed"`
}

type inspectEntry struct {
	Index    uint64   `json:"index"`
	Term     uint64   `json:"term"`
	Type     string   `json:"type"`
	Time     string   `json:"time,omitempty"`
	Commands []string `json:"commands,omitempty"`
}

func (a *app) inspect(f *inspectFlags) (err error) {
	var opts []raftstore.ReaderOption
	if f.inUse {
		opts = append(opts, raftstore.ReadInUse())
	}
	r, err := raftstore.OpenReader(f.dir, opts...)
	if err != nil {
		return raftstore.Sentence(err)
	}
	defer func() {
		if cerr := r.Close(); err == nil && cerr != nil {
			err = raftstore.Sentence(cerr)
		}
	}()
	id := r.Identity()
	out := inspection{
		NodeID: id.NodeID, ClusterID: id.ClusterID, Format: id.Format, LogStore: id.LogStore,
		Source: r.Source(), Index: r.Index(), Term: r.Term(), Applied: r.Index(), Snapshots: []inspectSnapshot{},
	}
	for _, fault := range r.Faults() {
		out.Faults = append(out.Faults, fault.Error())
	}
	for _, s := range r.Snapshots() {
		out.Snapshots = append(out.Snapshots, inspectSnapshot{ID: s.ID, Index: s.Index, Term: s.Term, Bytes: s.Size})
	}
	if f.entries {
		if err := out.readEntries(r); err != nil {
			return raftstore.Sentence(err)
		}
		return a.printInspection(f, &out)
	}
	if err := out.readState(r, f); err != nil {
		return raftstore.Sentence(err)
	}
	if f.group != "" && len(out.Groups) == 0 {
		return fmt.Errorf("there is no group %s in %s", printable(f.group), f.dir)
	}
	return a.printInspection(f, &out)
}

// readState loads the on-disk copy of the state into a state machine, and replays the log entries after it.
func (out *inspection) readState(r *raftstore.Reader, f *inspectFlags) error {
	m := group.New(group.DefaultConfig())
	groups, topics := make(map[string]inspectGroup), make(map[string]inspectTopic)
	keep := func(key image.Key, rec image.Record) {
		switch rec := rec.(type) {
		case *image.GroupImage:
			groups[key.Name] = inspectedGroup(rec)
		case *image.TopicUpsert:
			topics[key.Name] = inspectTopic{rec.Name, fmt.Sprintf("%x", rec.ID), rec.Partitions}
		case nil:
			if key.Kind == image.KindGroup {
				delete(groups, key.Name)
			}
			if key.Kind == image.KindTopic {
				delete(topics, key.Name)
			}
		}
	}
	other := images{&nodes.Image{}, &view.Image{}}
	err := r.Values(func(k, v []byte) error {
		if taken, err := other.value(k, v); taken {
			return err
		}
		key, err := image.DecodeKey(k)
		if err != nil {
			return err
		}
		rec, err := image.DecodeRecord(v)
		if err != nil {
			return fmt.Errorf("cannot decode the value of %q: %w", key.Name, err)
		}
		keep(key, rec)
		m.Apply(rec)
		return nil
	})
	if err == nil && !f.inUse {
		err = out.applyLog(r, m, &other)
	}
	if err != nil {
		return err
	}
	m.TakeDirty(keep)
	out.readLanes(m.Image(), f.group)
	for _, name := range sortedKeys(groups) {
		if f.group == "" || f.group == name {
			out.Groups = append(out.Groups, groups[name])
		}
	}
	if f.group == "" {
		out.Nodes, out.Views = inspectedNodes(other.nodes), inspectedViews(other.views)
		for _, name := range sortedKeys(topics) {
			out.Topics = append(out.Topics, topics[name])
		}
	}
	return nil
}

func (out *inspection) applyLog(r *raftstore.Reader, m *group.Machine, other *images) error {
	return r.Entries(func(e raftstore.LogEntry) error {
		out.Applied = e.Index
		if e.Envelope == nil {
			return nil
		}
		for i, cmd := range e.Envelope.Commands {
			_, taken, err := other.apply(cmd)
			if err == nil && !taken {
				var rec image.Record
				if rec, err = image.DecodeRecord(cmd); err == nil {
					m.ApplyAt(e.Index, rec)
				}
			}
			if err != nil {
				return fmt.Errorf("entry %d, command %d: %w", e.Index, i, err)
			}
		}
		return nil
	})
}

var stateNames = map[image.Phase]string{
	image.PhaseEmpty: "Empty", image.PhaseCompleting: "CompletingRebalance", image.PhaseStable: "Stable",
}

func inspectedState(g *image.GroupImage) string {
	var epochs image.ConsumerEpochs
	reconciling := false
	if c := g.Consumers; c != nil && c.Active {
		epochs, reconciling = c.ConsumerEpochs, slices.ContainsFunc(c.Members, func(m image.ConsumerMember) bool { return !m.Reconciled(c.TargetEpoch) })
	}
	if s := g.Streams; s != nil { // NotReady is not stored
		epochs, reconciling = s.ConsumerEpochs, slices.ContainsFunc(s.Members, func(m image.StreamsMember) bool { return !m.Reconciled(s.TargetEpoch) })
	}
	switch {
	case len(g.Meta.Members) > 0 && epochs.TargetEpoch < epochs.Epoch:
		return "Assigning"
	case reconciling:
		return "Reconciling"
	}
	return stateNames[g.Meta.Phase]
}

func inspectedGroup(g *image.GroupImage) inspectGroup {
	out := inspectGroup{
		Group: g.Meta.Group, State: inspectedState(g), Sequence: g.Meta.Sequence, Generation: g.Meta.Generation,
		ProtocolType: g.Meta.ProtocolType, Protocol: g.Meta.Protocol, Leader: g.Meta.Leader, Since: millisText(g.Meta.StateTime),
		Members: []inspectMember{}, Offsets: []inspectOffset{}, Shared: inspectedRangeGroup(g), Staged: report.StagedJSON(g.Staged),
	}
	for i, m := range g.Meta.Members {
		member := inspectMember{
			MemberID: m.MemberID, ClientID: m.Client.ID, Host: m.Client.Host,
			SessionTimeoutMs: m.SessionTimeout, RebalanceTimeoutMs: m.RebalanceTimeout, AssignmentBytes: len(m.Assignment),
		}
		if m.InstanceID != nil {
			member.InstanceID = *m.InstanceID
		}
		if g.Streams != nil && i < len(g.Streams.Members) {
			member.Tasks = g.Streams.Members[i].Assigned.String()
		}
		out.Members = append(out.Members, member)
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			out.Offsets = append(out.Offsets, inspectOffset{
				Topic: t.Name, TopicID: fmt.Sprintf("%x", t.ID), Partition: p.Partition, Offset: p.Offset,
				LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, Committed: millisText(p.CommitTime),
			})
		}
	}
	return out
}

func millisText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

func (out *inspection) readEntries(r *raftstore.Reader) error {
	other := images{&nodes.Image{}, &view.Image{}}
	return r.Entries(func(e raftstore.LogEntry) error {
		entry := inspectEntry{Index: e.Index, Term: e.Term, Type: e.Type}
		if e.Envelope != nil {
			entry.Time = millisText(e.Envelope.Time.UnixMilli())
			for _, cmd := range e.Envelope.Commands {
				text, taken, err := other.apply(cmd)
				if err == nil && !taken {
					var rec image.Record
					if rec, err = image.DecodeRecord(cmd); err == nil {
						text = recordText(rec)
					}
				}
				if err != nil {
					return fmt.Errorf("entry %d: %w", e.Index, err)
				}
				entry.Commands = append(entry.Commands, text)
			}
		}
		out.Entries = append(out.Entries, entry)
		out.Applied = e.Index
		return nil
	})
}
