package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestRegexesMatchOnlyListedViews(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d := newDirectory(t, newCluster(t, kfake.SeedTopics(1, "orders", "payments")), nil)
		d.SetViews(&view.Image{Views: []view.View{
			{Name: "deleted.x2", ID: [16]byte{1}, Topic: "deleted", Partitions: 1, Factor: 2, Listed: true},
			{Name: "orders.x2", ID: [16]byte{2}, Topic: "orders", Partitions: 1, Factor: 2, Listed: true},
			{Name: "orders.x4", ID: [16]byte{3}, Topic: "orders", Partitions: 1, Factor: 4},
		}})
		require.Equal(t, []string{"orders", "orders.x2", "payments"}, d.TopicList(true).Names)
	})
}
