package admin

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// changePause serves a resource whose first config is [laneconfig.Paused]. An error closes the client's connection.
func (cn *Conn) changePause(clientID string, r *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) (*refusal, error) {
	c := r.Configs[0]
	if c.Op == kmsg.IncrementalAlterConfigOpDelete {
		c.Op, c.Value = kmsg.IncrementalAlterConfigOpSet, new("false")
	}
	switch {
	case !validGroupResource(r.ResourceName):
		return errGroupResource, nil
	case len(r.Configs) > 1 || c.Op != kmsg.IncrementalAlterConfigOpSet || c.Value == nil:
		return refusef(kerr.InvalidConfig, "%s can only be set to a value or be deleted, as the only config of its group", c.Name), nil
	}
	change, err := laneconfig.ParsePauseChange(*c.Value)
	if err != nil {
		return refusef(kerr.InvalidConfig, "%s: %v", c.Name, err), nil
	}
	if refused, err := cn.mayAlterGroup(clientID, r.ResourceName); refused != nil || err != nil || validateOnly {
		return refused, err
	}
	user := cmp.Or(cn.upstream.User(), cn.upstream.ClientName(clientID))
	return cn.askKeyAdmin(func(ctx context.Context, _ KeyAdmin) error {
		_, err := cn.cfg.LaneSwitch.Pause(ctx, r.ResourceName, user, &change)
		return err
	}), nil
}

// readPause returns the value of [laneconfig.Paused] of a group that the client may describe.
func (cn *Conn) readPause(group string) (laneconfig.PauseState, *refusal) {
	state := laneconfig.PauseState{Group: group}
	refused := cn.askKeyAdmin(func(ctx context.Context, _ KeyAdmin) (err error) {
		state.Pause, err = cn.cfg.LaneSwitch.Pause(ctx, group, "", nil)
		return err
	})
	return state, refused
}
