package report

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// copyFailed is the state of a key whose record is due to be skipped, and could not be copied.
const copyFailed = "copy_failed"

// retryOf returns what the policy of a group does with a parked key; nil if nothing.
func (rep *Reporter) retryOf(im *image.Group, s *image.ParkedSlot, policy lane.Retries) *laneconfig.KeyRetry {
	outlook, due := im.OutlookOf(s, policy, time.Now().UnixMilli())
	r := &laneconfig.KeyRetry{State: string(outlook), Failures: int(s.Attempts.Failures), Retries: len(policy.RetryAfter)}
	if due != 0 {
		r.Next = new(time.UnixMilli(due).UTC())
	}
	switch outlook {
	case image.NoRetries:
		return nil
	case image.RetryNever, image.RetryPlanned, image.RetryRunning:
	case image.SkipDue:
		r.Withheld = rep.parts.Lanes.CopyFailure(im.Name, s)
		if r.Withheld != "" {
			r.State = copyFailed
		}
	case image.NoTarget:
		r.Withheld = "the group has no --then-skip-to"
	case image.SkipUnproven:
		r.Withheld = "it is not proven that the record fails by itself; it is tried again once its consumers commit other keys"
	case image.SkipLimited:
		r.Withheld = fmt.Sprintf("the group has reached --max-skips-per-hour=%d, which points to a fault of the application", policy.SkipsPerHour())
	case image.SkipRefused:
		r.Withheld = "the group reads " + policy.SkipTo + " itself"
		if !im.Reads(policy.SkipTo) {
			r.Withheld = "the group did not read " + s.Topic + " when the policy was set; run lanes enable with --then-skip-to again"
		}
	}
	return r
}

// addRetries completes the keys of a group, which are parallel to slots.
func (rep *Reporter) addRetries(group string, slots []image.ParkedSlot, keys []laneconfig.ParkedKey) {
	if len(slots) == 0 {
		return
	}
	rep.node.Loop().ReadImage(func(st *image.State) {
		for i := 0; st.Group(group) != nil && i < len(slots); i++ {
			keys[i].Retry = rep.retryOf(st.Group(group), &slots[i], st.LaneSwitch(group).Retries)
		}
	})
}

// withheldSkips returns by group the keys that stay parked after their last retry. Only the leader has any.
func (rep *Reporter) withheldSkips() map[string][]*laneconfig.KeyRetry {
	loop, withheld := rep.node.Loop(), make(map[string][]*laneconfig.KeyRetry)
	if loop == nil || !rep.node.Leads() {
		return nil
	}
	loop.ReadImage(func(st *image.State) {
		for im, policy := range st.RetryingGroups {
			for _, s := range im.Parked() {
				if r := rep.retryOf(im, &s, policy); r != nil && r.Withheld != "" {
					withheld[im.Name] = append(withheld[im.Name], r)
				}
			}
		}
	})
	return withheld
}

// withheldText describes the result of withheldSkips for one group; "" if it is empty.
func withheldText(keys []*laneconfig.KeyRetry) string {
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf("%d failed every retry: %s", len(keys), keys[0].Withheld)
}

var unskippedDesc = prometheus.NewDesc("coordinatord_unskipped_keys", "Parked keys that have failed every retry, by the reason why their record is not skipped.",
	[]string{"group", "reason"}, nil)

type retriesCollector struct{ rep *Reporter }

// Describe implements prometheus.Collector.
func (retriesCollector) Describe(out chan<- *prometheus.Desc) { out <- unskippedDesc }

// Collect implements prometheus.Collector.
func (c retriesCollector) Collect(out chan<- prometheus.Metric) {
	counts := map[[2]string]int{{}: 0} // so that a healthy daemon has the metric of the alert
	for group, keys := range c.rep.withheldSkips() {
		for i := 0; utf8.ValidString(group) && i < len(keys); i++ {
			counts[[2]string{group, keys[i].State}]++
		}
	}
	for labels, n := range counts {
		out <- prometheus.MustNewConstMetric(unskippedDesc, prometheus.GaugeValue, float64(n), labels[:]...)
	}
}
