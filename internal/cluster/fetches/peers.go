package fetches

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

var (
	opReaders = admin.Op[readersRequest, readersResponse]{Name: "readers", Place: admin.EarlyReceiver}
	opInquiry = admin.Op[inquiryRequest, inquiryResponse]{Name: "inquiry", Place: admin.EarlyReceiver}
)

type readersRequest struct {
	Readers []readers.Query `json:"readers,omitempty"`
}

type readersResponse struct {
	Readers []readers.Report `json:"readers,omitempty"`
}

type inquiryRequest struct {
	Inquiry *readers.Inquiry `json:"inquiry,omitempty"`
}

type inquiryResponse struct {
	Reply *readers.Reply `json:"reply,omitempty"`
}

func (svc *Service) serveReaders(_ context.Context, req readersRequest) (readersResponse, error) {
	return readersResponse{svc.ownReaders(req.Readers)}, nil
}

func (svc *Service) serveInquiry(_ context.Context, req inquiryRequest) (inquiryResponse, error) {
	if req.Inquiry == nil {
		return inquiryResponse{}, admin.ErrMalformed
	}
	return inquiryResponse{svc.ownReply(req.Inquiry)}, nil
}

// readersAt returns how clients fetch at the node, in the order of the queries; nil after an error.
func readersAt(ctx context.Context, c *admin.Client, queries []readers.Query) []readers.Report {
	return readers.InBatches(queries, func(batch []readers.Query) []readers.Report {
		r, err := opReaders.At(ctx, c, readersRequest{batch})
		if err != nil {
			return nil
		}
		return r.Readers
	})
}

// inquireAt returns the node's reply to an inquiry; nil after an error.
func inquireAt(ctx context.Context, c *admin.Client, in *readers.Inquiry) *readers.Reply {
	sent := time.Now()
	reply := in.InParts(func(part *readers.Inquiry) *readers.Reply {
		r, err := opInquiry.At(ctx, c, inquiryRequest{part})
		if err != nil {
			return nil
		}
		return r.Reply
	})
	if reply != nil {
		reply.Sent, reply.Received = sent, time.Now()
	}
	return reply
}
