package fence_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func TestADaemonInDoubtPurgesNoRepartitionTopic(t *testing.T) {
	apps := scale.Apps{{Name: "shop", Phase: scale.Open, Factor: 2, Target: 2, ClientIDs: []string{"till"}}}
	draining := apps[0].Clone()
	draining.Phase = scale.Draining
	for doubt, known := range map[string]fence.Knowledge{"blind": {Blind: true}, "restored": {Witnessed: apps}, "paused": {Apps: apps.With(draining)}} {
		for topic, want := range map[string]bool{
			"shop-sums-repartition": false,
			"shop-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic": false,
			"shop-owners-subscription-response-topic":                        false,
			"shop-orders-topic":                true,
			"shop-subscription-renewals-topic": true,
		} {
			_, ok := known.Purge(known.Client("till-admin"), topic)
			assert.Equal(t, want, ok, "%s: %s", doubt, topic)
		}
	}
}
