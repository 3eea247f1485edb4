package admin

import (
	"context"
	"errors"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	opScale       = "scale"        // reads or changes the record of a scaled application; sent to the leader
	opScaleSeal   = "scale-seal"   // the receiver applies and stores that record
	opScaleStarts = "scale-starts" // the receiver tells where tasks have begun to read
)

// Scaler is a node's part in the scaling of Kafka Streams applications.
type Scaler interface {
	// ScaleStatus and ChangeScale run on the leader. An error that wraps one of package scale is final.
	ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error)
	ChangeScale(ctx context.Context, c *scale.Change, user string) error
	// SealScale returns once the node has applied and stored an application's record up to a sequence; at once for 0.
	SealScale(ctx context.Context, app string, sequence uint64) error
	// TaskStarts returns the node's own notes of the input [scale.Query.OffsetsOf].
	TaskStarts(q scale.Query) scale.Starts
}

// scaleRequest is the content of these operations.
type scaleRequest struct {
	scale.Query
	Change   *scale.Change `json:"change,omitempty"`
	User     string        `json:"user,omitempty"`
	Sequence uint64        `json:"sequence,omitempty"`
}

// scaleCodes are the error codes of opScale, in addition to the common codes.
var scaleCodes = map[string]error{"invalid": scale.ErrRefused, "stale": scale.ErrStale, "waiting": scale.ErrWaiting}

// ScaleStatus asks the leader's [Scaler], across elections.
func (s *Server) ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error) {
	return s.askScaler(ctx, &scaleRequest{Query: q})
}

// ChangeScale asks the leader's [Scaler], across elections.
func (s *Server) ChangeScale(ctx context.Context, c *scale.Change, user string) error {
	_, err := s.askScaler(ctx, &scaleRequest{Change: c, User: user})
	return err
}

func (s *Server) askScaler(ctx context.Context, req *scaleRequest) (scale.Status, error) {
	store := s.store.Load()
	if store == nil {
		return scale.Status{}, ErrStarting
	}
	r := s.toLeader(ctx, store, &request{Op: opScale, Scale: req})
	if is, ok := scaleCodes[r.Code]; ok {
		return scale.Status{}, &responseError{r.Error, is}
	}
	return r.Scale, r.err()
}

// SealScale is [Scaler.SealScale] at the client's node.
func (c *Client) SealScale(ctx context.Context, app string, sequence uint64) error {
	_, err := c.call(ctx, &request{Op: opScaleSeal, Scale: &scaleRequest{Query: scale.Query{Name: app}, Sequence: sequence}})
	return err
}

// TaskStarts is [Scaler.TaskStarts] at the client's node.
func (c *Client) TaskStarts(ctx context.Context, q scale.Query) (scale.Starts, error) {
	r, err := c.call(ctx, &request{Op: opScaleStarts, Scale: &scaleRequest{Query: q}})
	if err != nil {
		return nil, err
	}
	return r.TaskStarts, nil
}

func (s *Server) serveScale(ctx context.Context, op string, req *scaleRequest) *response {
	switch {
	case req == nil:
		return outcome(errFrame)
	case op == opScaleSeal:
		return outcome(s.Scaler.SealScale(ctx, req.Name, req.Sequence))
	case op == opScaleStarts:
		return &response{TaskStarts: s.Scaler.TaskStarts(req.Query)}
	case req.Change == nil:
		status, err := s.Scaler.ScaleStatus(ctx, req.Query)
		r := outcome(err)
		r.Scale = status
		return r
	}
	err := s.Scaler.ChangeScale(ctx, req.Change, req.User)
	for code, is := range scaleCodes {
		if errors.Is(err, is) {
			return &response{Code: code, Error: err.Error()}
		}
	}
	return outcome(err)
}
