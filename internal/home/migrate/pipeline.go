package migrate

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// verbatim hides a request's type, so that the client neither splits it nor repeats it after an error code.
type verbatim struct{ kmsg.Request }

// result is the outcome of one request.
type result struct {
	resp kmsg.Response
	err  error
}

// queued is a request that reports when its connection writes it.
type queued struct {
	kmsg.Request
	writing func()
}

// AppendTo implements kmsg.Request.
func (q queued) AppendTo(dst []byte) []byte {
	q.writing()
	return q.Request.AppendTo(dst)
}

// pipeline sends requests in one round trip. They share a connection, so the broker serves them in their order.
func pipeline(ctx context.Context, broker kmsg.Requestor, requests ...kmsg.Request) []result {
	results := make([]result, len(requests))
	var running sync.WaitGroup
	for i, req := range requests {
		next := make(chan struct{})
		proceed := sync.OnceFunc(func() { close(next) })
		running.Go(func() {
			defer proceed()
			results[i].resp, results[i].err = broker.Request(ctx, queued{req, proceed})
		})
		<-next
	}
	running.Wait()
	return results
}
