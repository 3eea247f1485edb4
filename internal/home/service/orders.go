package service

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/home/transit"
)

var opOrder = admin.Op[transit.Order, struct{}]{Name: "revoke-first", Place: admin.EarlyReceiver}

// order gives all gateways an order. One that misses it lets its slow members work on, and the leader soon repeats it.
func (svc *Service) order(ctx context.Context, o transit.Order) {
	ctx, cancel := context.WithTimeout(ctx, transitTimeout)
	defer cancel()
	o.Members = fitting(o.Members)
	wait := admin.AtAll(svc.node.Peers(), func(c *admin.Client) error {
		_, err := opOrder.At(ctx, c, o)
		return err
	})
	svc.follow(o)
	wait()
}

func (svc *Service) follow(o transit.Order) {
	if server, ok := svc.cfg.Gateway(); ok {
		server.Follow(o)
	}
}

func (svc *Service) handleOrders() {
	opOrder.Handle(svc.cfg.Admin, func(_ context.Context, o transit.Order) (struct{}, error) {
		svc.follow(o)
		return struct{}{}, nil
	})
}
