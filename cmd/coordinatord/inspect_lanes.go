package main

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// inspectLaneMode is the lane mode that is stored for a group, which need not exist.
type inspectLaneMode struct {
	Group string `json:"group"`
	Mode  string `json:"mode"`
	lane.Options
}

// inspectLaneTable is the lane table of a topic.
type inspectLaneTable struct {
	Topic    string                `json:"topic"`
	TopicID  string                `json:"topic_id"`
	Sequence uint64                `json:"sequence"`
	First    int32                 `json:"first"` // the lowest lane number
	Lanes    []inspectLane         `json:"lanes"`
	Scope    []inspectScopedClient `json:"scope"`
}

type inspectLane struct {
	Number    int32  `json:"number"`
	Partition int32  `json:"partition"`
	Lo        uint32 `json:"lo"`
	Hi        uint32 `json:"hi"`
	Fixed     bool   `json:"fixed"` // the number has these slots in every data directory

	Order order.Rule `json:"order,omitzero"`
}

type inspectScopedClient struct {
	ClientID string `json:"client_id"`
	Host     string `json:"host"`  // "": any
	Count    int32  `json:"count"` // it is shown at least the numbers below this one
}

// readLanes adds the lane modes and tables; with a group, only its mode.
func (out *inspection) readLanes(st *image.State, group string) {
	for _, name := range st.SwitchedGroups() {
		if group == "" || group == name {
			out.LaneModes = append(out.LaneModes, inspectLaneMode{name, st.LaneMode(name).String(), st.LaneSwitch(name).Options})
		}
	}
	if group != "" {
		return
	}
	for _, t := range st.LaneTables() {
		table := inspectLaneTable{
			Topic: t.Topic, TopicID: fmt.Sprintf("%x", t.ID), Sequence: t.Sequence, First: t.First, Lanes: []inspectLane{}, Scope: []inspectScopedClient{},
		}
		for i, l := range t.Lanes {
			table.Lanes = append(table.Lanes, inspectLane{Number: t.First + int32(i), Partition: l.Partition, Lo: l.Range.Lo, Hi: l.Range.Hi})
		}
		for _, e := range t.Numbered {
			table.Lanes = append(table.Lanes, inspectLane{e.Number, e.Partition, e.Range.Lo, e.Range.Hi, !lane.InPool(e.Number), e.Order})
		}
		for _, v := range t.Scope {
			table.Scope = append(table.Scope, inspectScopedClient{v.ID, v.Host, v.Count})
		}
		out.LaneTables = append(out.LaneTables, table)
	}
}

func laneDiffText(r *image.LaneDiff) string {
	return fmt.Sprintf("LaneDiff topic=%q id=%x sequence=%d first=%d moved=%d lanes=%d shown=%d hidden=%d released=%d holds=%d",
		r.Topic, r.ID, r.Sequence, r.First, len(r.Moved), len(r.Numbered), len(r.Shown), len(r.Hidden), len(r.Released), len(r.Holds))
}

func (a *app) printInspectedLanes(out *inspection) error {
	modes := table{heading: []string{"GROUP", "LANE-MODE", "OPTIONS"}}
	for _, m := range out.LaneModes {
		modes.add(m.Group, m.Mode, optionWords(m.Options))
	}
	tables := table{heading: []string{"TOPIC", "ID", "SEQUENCE", "FIRST-LANE", "LANES", "CLIENTS-IN-SCOPE"}}
	for i := range out.LaneTables {
		t := &out.LaneTables[i]
		tables.add(t.Topic, t.TopicID, t.Sequence, t.First, len(t.Lanes), len(t.Scope))
	}
	for _, t := range []*table{&modes, &tables} {
		if len(t.rows) == 0 {
			continue
		}
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	return nil
}
