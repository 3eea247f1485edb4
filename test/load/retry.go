package load

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// busyPause is the pause before a request is repeated that the coordinator could not serve.
const busyPause = 50 * time.Millisecond

// busyCodes are the errors of a coordinator during an election, or while Kafka is slow. Every client retries them.
var busyCodes = []int16{
	kerr.RequestTimedOut.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code,
	kerr.ConcurrentTransactions.Code,
}

// Retrying sends requests to one broker, and repeats those that the coordinator could not serve until the context ends.
type Retrying struct{ To kmsg.Requestor }

// Request implements kmsg.Requestor.
func (r Retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return retry(ctx, func() (kmsg.Response, error) { return r.To.Request(ctx, req) })
}

// retry returns the first response without a busy code, or the last one when ctx ends.
func retry(ctx context.Context, request func() (kmsg.Response, error)) (kmsg.Response, error) {
	for {
		resp, err := request()
		if err != nil || !hasBusyCode(reflect.ValueOf(resp).Elem()) {
			return resp, err
		}
		select {
		case <-ctx.Done():
			return resp, nil
		case <-time.After(busyPause):
		}
	}
}

// hasBusyCode searches a response at all levels: the error may be that of a group, a topic or a partition.
func hasBusyCode(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && slices.Contains(busyCodes, int16(code.Int())) {
			return true
		}
		for _, field := range v.Fields() {
			if hasBusyCode(field) {
				return true
			}
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			if hasBusyCode(v.Index(i)) {
				return true
			}
		}
	}
	return false
}
