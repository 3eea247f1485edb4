package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// lastReason is why the newest request was refused.
func (w *rangeWorld) lastReason() (reason string) {
	for _, n := range w.told {
		if n.Kind == event.RequestRefused {
			reason = n.Reason
		}
	}
	return reason
}

// TestViewsAndRangeMembers: whoever comes second is refused, and told why.
func TestViewsAndRangeMembers(t *testing.T) {
	cfg := rangeConfig()
	cfg.IsView = func(topic string) bool { return topic == "t.x4" }
	w := newRangeWorld(t, cfg, 2)

	a := w.worker("a")
	a.topics = []string{"t", "t.x4"}
	assert.Equal(t, image.InconsistentGroupProtocol, a.send(a.joinEvent()).Code)
	assert.Contains(t, w.lastReason(), "t.x4 is a view")

	a.topics = []string{"t"}
	a.rejoin()
	w.settle(a)
	p := w.plainClient("p", "range")
	p.topics = []string{"t.x4"}
	assert.Equal(t, image.InconsistentGroupProtocol, p.send(p.joinEvent()).Code)
	assert.Contains(t, w.lastReason(), "t.x4 is a view, and the group has range members")
	p.topics = []string{"t"}
	p.rejoin()
	w.settle(a, p)
	p.topics = []string{"t.x4"}
	assert.Equal(t, image.InconsistentGroupProtocol, p.send(p.joinEvent()).Code, "a member cannot change over either")
}

func TestAGroupThatReadsAViewIsNotRange(t *testing.T) {
	cfg := rangeConfig()
	views := map[string]bool{"t": true}
	cfg.IsView = func(topic string) bool { return views[topic] }
	w := newRangeWorld(t, cfg, 2)
	list := classicGroup(t, w, "range", "p", "q")
	a := w.worker("a")
	a.topics = []string{"other"}
	assert.Equal(t, image.InconsistentGroupProtocol, a.send(a.joinEvent()).Code)
	assert.Contains(t, w.lastReason(), "reads the view t")
	for _, c := range list {
		require.Equal(t, image.None, c.beat(), "nobody who was there is disturbed")
	}
	delete(views, "t")
	a.rejoin()
	assert.True(t, w.image().IsRange())
}
