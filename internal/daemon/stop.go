package daemon

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"
)

// parkedGrace is how long a shutdown lets requests complete normally. After it, those that wait for other members (a JoinGroup in a
// rebalance) are sent to another coordinator, because they could wait for minutes.
const parkedGrace = 500 * time.Millisecond

// stop stops the components that start has started: first the listeners, last the storage. No acknowledged data is lost, because a
// commit is acknowledged only once it is on disk.
func (p *process) stop() {
	p.enter("stopping")
	close(p.draining)
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.StopTimeout)
	defer cancel()
	if p.serves && p.cfg.clustered() {
		p.withdraw(ctx)
	}
	loop := p.loop.Load()
	flushMirror := sync.OnceFunc(p.flushMirror)
	if server := p.server.Load(); server != nil {
		unpark := time.AfterFunc(parkedGrace, func() {
			if p.relay.Load() == nil { // a single daemon unparks by resigning, which ends its mirror
				flushMirror()
			}
			p.unpark()
		})
		if err := server.Shutdown(ctx); err != nil {
			p.log.Warn("some requests were still in flight at the end of --stop-timeout", zap.Duration("stop_timeout", p.cfg.StopTimeout))
		}
		unpark.Stop()
	}
	if p.fence != nil && p.store.Load() != nil {
		p.fence.Stop(context.WithoutCancel(ctx)) // it has its own timeout
	}
	p.closeCache()
	if p.views != nil {
		p.views.Flush(context.WithoutCancel(ctx)) // it has its own timeout
	}
	flushMirror()
	p.nodes.Close()
	if store := p.store.Load(); store != nil {
		p.saveCaches(true)
		// Closing the store has its own timeout, so that the materialised copy is written even if draining has used up --stop-timeout.
		ctx, cancel := context.WithTimeout(context.Background(), p.cfg.StopTimeout+time.Second)
		if err := store.Close(ctx); err != nil {
			p.log.Error("cannot close the Raft log cleanly; the next start replays it", zap.Error(err))
		}
		cancel()
	}
	p.closeRelay()
	if port := p.peers.Load(); port != nil {
		_ = port.Close()
	}
	if loop != nil {
		loop.Close()
	}
	if p.directory != nil {
		p.cancel()
		p.txns.Close()
		p.watch.Close()
		p.source.Close()
		p.directory.Close()
	}
	p.cancel()
	p.workers.Wait()
	if p.homes != nil && p.homes.Driver() != nil {
		p.homes.Driver().Close()
	}
	if p.http != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		p.http.Close(ctx)
		cancel()
	}
	p.log.Info("stopped")
}
