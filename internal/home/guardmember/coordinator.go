package guardmember

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
)

// The retries of a request whose coordinator has moved, is loading, or has closed the connection.
const (
	maxRetries   = 5
	firstBackoff = 50 * time.Millisecond
)

// coordinator returns the address of a group's coordinator. A client's own routing would first fetch the brokers, and would stay with a
// coordinator that has stopped responding.
func (d *describer) coordinator(ctx context.Context, group string) (string, error) {
	if addr, known := d.coordinators.Load(group); known {
		return addr.(string), nil
	}
	addr, err := d.findCoordinator(ctx, group)
	if err != nil {
		return "", fmt.Errorf("cannot find Kafka's coordinator: %w", err)
	}
	d.coordinators.Store(group, addr)
	return addr, nil
}

func (d *describer) findCoordinator(ctx context.Context, group string) (string, error) {
	msg, err := d.request(ctx, queueKey{api: kmsg.FindCoordinator}, group)
	if resp, ok := msg.(*kmsg.FindCoordinatorResponse); ok { // an error may concern other groups
		for _, c := range resp.Coordinators {
			if c.Key == group {
				return net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))), kerr.ErrorForCode(c.ErrorCode)
			}
		}
	}
	if err == nil {
		err = errGroupOmitted
	}
	return "", err
}

// atCoordinator calls f, which must be safe to repeat, with the address of a group's coordinator.
func (d *describer) atCoordinator(ctx context.Context, group string, f func(addr string) error) error {
	for retries := 0; ; retries++ {
		addr, err := d.coordinator(ctx, group)
		if err != nil {
			return err
		}
		err = f(addr)
		if code, ok := errors.AsType[*kerr.Error](err); err == nil || ok && (!code.Retriable || errors.Is(err, kerr.UnstableOffsetCommit)) {
			return err
		}
		d.forget(group)
		if retries == maxRetries || !await.Sleep(ctx, firstBackoff<<retries) {
			return err
		}
	}
}

// AtCoordinator calls f with a sender to a group's coordinator, on the connections for the steps of hand-overs. Concurrent requests have
// no order. After a retriable error it looks up the coordinator anew, and repeats f a few times.
func (p *Pool) AtCoordinator(ctx context.Context, group string, f func(kmsg.Requestor) error) error {
	return p.describer.atCoordinator(ctx, group, func(addr string) error { return f(p.steps.To(addr)) })
}

func (d *describer) forget(group string) { d.coordinators.Delete(group) }
