package daemon

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/relay"
)

const (
	// redirectSpacing and redirectTimeout together bound the connections that clients can make one daemon open to another.
	redirectSpacing = 100 * time.Millisecond
	redirectTimeout = 2 * time.Second
)

// spreadRedirects sends this daemon's redirects to the others, since a client's next lookup may reach any daemon.
func (p *process) spreadRedirects(port *peer.Port) {
	added := p.directory.Redirects().Added()
	for await.Sleep(p.ctx, redirectSpacing) {
		var batch []byte
		select {
		case <-p.ctx.Done():
			return
		case hash := <-added:
			batch = binary.BigEndian.AppendUint64(batch, hash)
		}
		for range len(added) {
			batch = binary.BigEndian.AppendUint64(batch, <-added)
		}
		for _, m := range p.members() {
			if m.ID != p.cfg.NodeID {
				p.workers.Go(func() { p.sendRedirects(port, m, batch) })
			}
		}
	}
}

// sendRedirects does not retry: a client that is misdirected again causes another redirect.
func (p *process) sendRedirects(port *peer.Port, to relay.Member, batch []byte) {
	for _, addr := range to.Addrs {
		ctx, cancel := context.WithTimeout(p.ctx, redirectTimeout)
		c, err := port.Dial(ctx, peer.Redirect, addr, to.ID)
		cancel()
		if err == nil {
			_ = c.SetDeadline(time.Now().Add(redirectTimeout))
			_, err = c.Write(batch)
			_ = c.Close()
		}
		if err == nil {
			return
		}
		p.log.Debug("cannot send redirects of share groups", zap.Uint64("node", to.ID), zap.Error(err))
	}
}

func (p *process) receiveRedirects(c *peer.Conn) {
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(redirectTimeout))
	var hash [8]byte
	for r := bufio.NewReader(c); ; {
		if _, err := io.ReadFull(r, hash[:]); err != nil {
			return
		}
		p.directory.Redirects().Learn(binary.BigEndian.Uint64(hash[:]), time.Now())
	}
}
