package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// RecordLag is lag in records and in seconds. The fields named lag are distances between offsets.
type RecordLag struct {
	LagRecords   *int64   `json:"lag_records,omitempty"`   // unprocessed records; absent: unknown
	LagSeconds   *float64 `json:"lag_seconds,omitempty"`   // the age of the oldest one, 0 without any; absent: unknown
	LagEstimated bool     `json:"lag_estimated,omitempty"` // they are not counted
	LagUndecided bool     `json:"lag_undecided,omitempty"` // the oldest one waits for the end of a producer's transaction
	LagError     string   `json:"lag_error,omitempty"`     // why the records are unknown, if a measurement has failed

	ParkedRecords int64 `json:"parked_records,omitempty"` // records of parked keys, which are no part of the lag
}

// TopicLag is a group's lag in one topic or view.
type TopicLag struct {
	Topic string `json:"topic"`
	RecordLag
}

// LagPoint is a group's lag at one time.
type LagPoint struct {
	Time    time.Time `json:"time"`
	Records *int64    `json:"records,omitempty"` // absent: unknown
	Seconds *float64  `json:"seconds,omitempty"`
}

// GroupLag is the response to GET /v1/groups/{group}/lag. It always has LagRecords.
type GroupLag struct {
	Group string `json:"group"`
	Topic string `json:"topic,omitempty"` // absent: all of the group's topics
	RecordLag
	laneconfig.Use // of the whole group
	// WantedConsumers is the lag divided by the parameter per_consumer, rounded up, as far as that many can share it; nil without that
	// parameter.
	WantedConsumers *int64    `json:"wanted_consumers,omitempty"`
	MeasuredAt      time.Time `json:"measured_at"`

	Parts  *balance.Parts `json:"-"` // of the whole group's backlog; nil: not measured
	AtRate bool           `json:"-"` // its rate limit holds it back, which is measured in a group of any size
	// PausedWith is the number of members of a paused group, which has no use for more; nil: it is not paused.
	PausedWith *int `json:"-"`
}

// measuredConsumers is the least size of a group whose backlog is measured. Scaled below it, a group would forget its limit and grow again.
const measuredConsumers = 2

// MaxViewReaders bounds [ViewUsage.Readers].
const MaxViewReaders = 100

// ViewUsage is the response to GET /v1/views/{view}.
type ViewUsage struct {
	View         string       `json:"view"`
	Readers      []ViewReader `json:"readers"` // by name
	ReadersTotal int          `json:"readers_total"`
	ReadersError string       `json:"readers_error,omitempty"` // why the readers are not known
	Spread       *ViewSpread  `json:"spread,omitempty"`
	SpreadError  string       `json:"spread_error,omitempty"` // why Spread is absent
}

// ViewReader is a group with its lag in one view.
type ViewReader struct {
	Group       string `json:"group"`
	Members     int    `json:"members"`     // all of the group
	Subscribers int    `json:"subscribers"` // those of them that subscribe to the view
	RecordLag
}

// ViewSpread is how the records that a view's topic has now fall on the view's partitions.
type ViewSpread struct {
	Records   []int64 `json:"records"` // by virtual partition
	Estimated bool    `json:"estimated"`
}

// groupLag serves autoscalers. They take any number for the truth, so unknown lag is an error status.
func (h *handlers) groupLag(w http.ResponseWriter, r *http.Request) {
	topic, perConsumer, err := lagQuery(r)
	if err != nil {
		write(w, http.StatusBadRequest, Problem{err.Error()})
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	lag, err := h.src.GroupLag(ctx, r.PathValue("group"), topic)
	if err == nil && lag.LagRecords == nil {
		h.refuse(w, r, fmt.Errorf("the lag is %w: %s", ErrUnavailable, lag.LagError))
		return
	}
	if err == nil && perConsumer > 0 {
		wanted := lag.wanted(perConsumer)
		if lag.PausedWith != nil {
			wanted = min(wanted, int64(*lag.PausedWith))
		}
		lag.WantedConsumers = &wanted
	}
	h.respond(w, r, lag, err)
}

// wanted returns the consumers for a known lag. UsefulConsumers alone would be too few beside a giant key: more consumers do not bring the
// last record sooner, but they let all other keys catch up.
func (l *GroupLag) wanted(perConsumer int64) int64 {
	wanted, limit := (*l.LagRecords+perConsumer-1)/perConsumer, l.UsefulConsumers
	if limit == 0 {
		return wanted
	}
	if l.AtRate {
		return min(wanted, int64(limit))
	}
	if l.Parts != nil {
		limit = max(limit, l.Parts.Limit(float64(*l.LagRecords)/float64(perConsumer)))
	}
	return min(wanted, int64(max(limit, measuredConsumers)))
}

func lagQuery(r *http.Request) (topic string, perConsumer int64, err error) {
	params, err := groupParameters(r, "lag", "there is topic, and per_consumer", "topic", "per_consumer")
	if err != nil {
		return "", 0, err
	}
	if params.Has("topic") && params.Get("topic") == "" {
		return "", 0, errors.New("topic is empty; leave it out for all topics")
	}
	if params.Has("per_consumer") {
		perConsumer, err = strconv.ParseInt(params.Get("per_consumer"), 10, 32)
		if err != nil || perConsumer < 1 {
			return "", 0, errors.New("per_consumer must be a number of records from 1 to 2147483647")
		}
	}
	return params.Get("topic"), perConsumer, nil
}

func (h *handlers) parkedKeys(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	list, err := h.src.ParkedKeys(ctx, r.PathValue("group"))
	h.respond(w, r, list, err)
}

func (h *handlers) viewUsage(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	usage, err := h.src.ViewUsage(ctx, r.PathValue("view"))
	if usage.Readers == nil {
		usage.Readers = []ViewReader{}
	}
	h.respond(w, r, usage, err)
}
