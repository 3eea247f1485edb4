package raftstore

import (
	"sync"

	"github.com/hashicorp/raft"
)

// pipeline sends entries to a follower without waiting for each response. It closes itself at the first unsuccessful response. Raft reads
// no responses after that one, so a request that waits for a free slot would block for ever. That follower would get no more entries from
// this leader, and Raft could not be shut down.
type pipeline struct {
	raft.AppendPipeline
	responses chan raft.AppendFuture
	note      func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) // is called with each response
	closed    chan struct{}
	once      sync.Once
}

func newPipeline(p raft.AppendPipeline, note func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse)) *pipeline {
	out := &pipeline{AppendPipeline: p, responses: make(chan raft.AppendFuture), note: note, closed: make(chan struct{})}
	go out.pass()
	return out
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

func (p *pipeline) pass() {
	for {
		var response raft.AppendFuture
		select {
		case response = <-p.AppendPipeline.Consumer():
		case <-p.closed:
			return
		}
		p.note(response.Request(), response.Response())
		select {
		case p.responses <- response:
		case <-p.closed:
			return
		}
		if resp := response.Response(); !resp.Success || resp.Term > response.Request().Term {
			_ = p.Close() // the connection; there is nothing to lose on it
			return
		}
	}
}
