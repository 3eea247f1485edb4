package daemon

import "context"

// sealScaling makes the applied record of an application outlive a restart.
func (p *process) sealScaling(ctx context.Context, _ string) error {
	return p.store.Load().TakeSnapshot(ctx)
}
