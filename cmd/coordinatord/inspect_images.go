package main

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/view"
)

// images is the replicated state besides groups and topics. Each record holds a whole image.
type images struct {
	nodes *nodes.Image
	views *view.Image
}

// value loads a value of the on-disk copy. taken is false if the value is not one of these images.
func (im *images) value(key, value []byte) (taken bool, err error) {
	switch {
	case bytes.Equal(key, nodes.CopyKey):
		im.nodes, err = nodes.Decode(value)
	case bytes.Equal(key, view.CopyKey):
		im.views, err = view.Decode(value)
	case bytes.Equal(key, summary.CopyKey):
		_, err = summary.Decode(value)
	default:
		return false, nil
	}
	return true, err
}

// apply applies a command of the log and formats it as one line. taken is false if the command is not one of these images, or if the
// groups must apply it too.
func (im *images) apply(cmd []byte) (text string, taken bool, err error) {
	switch {
	case nodes.IsRecord(cmd):
		next, err := nodes.Decode(cmd)
		if err != nil {
			return "", true, err
		}
		if next.Follows(im.nodes) {
			im.nodes = next
		}
		return nodesText(next), true, nil
	case summary.IsRecord(cmd):
		next, err := summary.Decode(cmd)
		if err != nil {
			return "", true, err
		}
		return fmt.Sprintf("Summaries sequence=%d logs=%d", next.Sequence, len(next.Summaries)), true, nil
	case view.IsRecord(cmd):
		next, err := view.Decode(cmd)
		if err != nil {
			return "", true, err
		}
		if next.Follows(im.views) {
			im.views = next
			if view.ConcernsGroups(cmd) {
				return "", false, nil
			}
		}
		return viewsText(next), true, nil
	}
	return "", false, nil
}

// inspectView is a view of a topic.
type inspectView struct {
	View       string `json:"view"`
	ID         string `json:"id"` // hexadecimal
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id"`
	Partitions int32  `json:"partitions"` // the real topic's partition count
	Factor     int32  `json:"factor"`

	Layout string `json:"layout"`
	Listed bool   `json:"listed"`
}

func inspectedViews(im *view.Image) []inspectView {
	var out []inspectView
	for _, v := range im.Views {
		out = append(out, inspectView{v.Name, fmt.Sprintf("%x", v.ID), v.Topic, fmt.Sprintf("%x", v.TopicID), v.RealPartitions(), v.Factor, v.Layout(), v.Listed})
	}
	return out
}

// viewsText formats a record of the views as one line.
func viewsText(im *view.Image) string {
	list := make([]string, len(im.Views))
	for i, v := range im.Views {
		list[i] = fmt.Sprintf("%q=%q*%d", v.Name, v.Topic, v.Factor)
		if v.Growths != nil {
			list[i] += "[" + v.Layout() + "]"
		}
		if v.FailOnDataLoss {
			list[i] += "+fail-on-data-loss"
		}
		if v.Listed {
			list[i] += "+listed"
		}
	}
	return fmt.Sprintf("Views sequence=%d views=%s", im.Sequence, strings.Join(list, ","))
}

func (a *app) printInspectedViews(list []inspectView) error {
	t := table{heading: []string{"VIEW", "ID", "TOPIC", "TOPIC-ID", "PARTITIONS", "FACTOR", "LAYOUT", "LISTED"}}
	for _, v := range list {
		t.add(v.View, v.ID, v.Topic, v.TopicID, v.Partitions, v.Factor, v.Layout, v.Listed)
	}
	return a.printTable(&t)
}
