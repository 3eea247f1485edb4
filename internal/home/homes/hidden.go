package homes

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Offsets are stored by topic id, which the daemon cannot learn without DESCRIBE. A group with such a topic returns to Kafka.

// isHidden is false for a topic that the image has from before the denial, since its commits go on.
func (d *Driver) isHidden(topic string) (hidden bool) {
	if d.cfg.Directory.Denied(topic) {
		d.loop.ReadImage(func(st *image.State) { hidden = !st.Topic(topic).Exists() })
	}
	return hidden
}

// hiddenAmong returns [home.View.Hidden].
func (d *Driver) hiddenAmong(topics []string) string {
	if i := slices.IndexFunc(topics, d.isHidden); i >= 0 {
		return topics[i]
	}
	return ""
}

// admitFetch also keeps a member from beginning a hidden topic before the return. It could not commit, and would apply
// auto.offset.reset again at Kafka.
func (d *Driver) admitFetch(req *kmsg.OffsetFetchRequest) bool {
	waits := func(group, topic string) bool { return d.isHidden(topic) && d.published(group).mayReturn }
	for _, g := range req.Groups {
		if d.atKafka(g.Group) || slices.ContainsFunc(g.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool { return waits(g.Group, t.Topic) }) {
			return false
		}
	}
	return !d.atKafka(req.Group) && !slices.ContainsFunc(req.Topics, func(t kmsg.OffsetFetchRequestTopic) bool { return waits(req.Group, t.Topic) })
}
