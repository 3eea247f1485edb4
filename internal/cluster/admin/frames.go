package admin

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// maxFrame bounds a request and a response.
const maxFrame = 1 << 20

// Operations.
const (
	opStanding  = "standing" // the receiver's bootstrap status
	opMembers   = "members"  // lists the cluster's members; sent to the leader
	opAdd       = "add"      // a learner
	opPromote   = "promote"
	opRemove    = "remove"
	opTransfer  = "transfer"
	opSnapshot  = "snapshot"  // the receiver takes one
	opNode      = "node"      // the receiver's report about itself
	opAnnounce  = "announce"  // a node's announcement, for the leader
	opSearch    = "look"      // the next records of cursors, as far as the receiver knows them
	opSummaries = "summaries" // new summaries of the logs behind views, for the leader
	opViews     = "views"     // a change of the views; releases without views refuse it as unknown

	opReaders   = "readers"   // how clients fetch at the receiver
	opInquiry   = "inquiry"   // how single members fetch at the receiver, and whether they may
	opRefusals  = "refusals"  // the batches that the receiver's fetch cache has refused
	opAddresses = "addresses" // the receiver's ports
	opTransit   = "transit"   // the members of groups that use the receiver's gateway
	opSurvey    = "survey"    // the receiver's part in the lanes of a topic
)

// request is one request.
type request struct {
	Op   string `json:"op"`
	ID   uint64 `json:"id,omitempty"`   // the node that it is about
	Addr string `json:"addr,omitempty"` // and its address
	// Node is an announcement.
	Node *nodes.Node `json:"node,omitempty"`
	// Views is a change of the views.
	Views *registry.Change `json:"views,omitempty"`
	// KeyChange is the change of a parked key.
	KeyChange *keyChange `json:"key_change,omitempty"`
	// LaneSwitch is the lane mode of a group.
	LaneSwitch *laneSwitch `json:"lane_switch,omitempty"`
	// Deletion is a fetch of a lane below the log start.
	Deletion *cache.Deletion `json:"deletion,omitempty"`
	// Searches and ViewOffsets are the cursors of a search.
	Searches    []fetch.Search `json:"searches,omitempty"`
	ViewOffsets []ViewOffset   `json:"places,omitempty"`
	// Readers asks how clients fetch.
	Readers []readers.Query `json:"readers,omitempty"`
	// Inquiry asks about single members.
	Inquiry *readers.Inquiry `json:"inquiry,omitempty"`
	// Groups are the groups whose members are asked for.
	Groups []string `json:"groups,omitempty"`
	// Summaries is a summary.Image in its byte form.
	Summaries []byte `json:"summaries,omitempty"`
	// Survey is a survey of lanes.
	Survey *Survey `json:"survey,omitempty"`
	// Scale concerns a scaled application.
	Scale *scaleRequest `json:"scale,omitempty"`
	// WaitMs shortens the time for which the node waits for a leader or a table, so that its response arrives before the caller gives up.
	WaitMs int64 `json:"wait_ms,omitempty"`
	// Forwarded marks a forwarded request. A second forwarding could loop between two nodes that take each other for the leader.
	Forwarded bool `json:"passed,omitempty"`
}

// bound limits ctx to the time for which the caller waits.
func (r *request) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.WaitMs <= 0 || r.Forwarded {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Duration(r.WaitMs)*time.Millisecond)
}

// Codes of a response.
const (
	codeOK       = ""
	codeRefused  = "refused"  // the request is unsafe or invalid
	codeNoLeader = "noleader" // no leader is known, or leadership has moved; retriable
	codeStarting = "starting" // the node has not opened its log yet
	codeFailed   = "failed"
)

// response is one response.
type response struct {
	Code     string              `json:"code,omitempty"`
	Error    string              `json:"error,omitempty"`
	Standing *raftstore.Standing `json:"standing,omitempty"`
	Scale    scale.Status        `json:"scale,omitzero"`
	// TaskStarts keeps nil and empty apart.
	TaskStarts scale.Starts       `json:"task_starts,omitzero"`
	Members    *Members           `json:"members,omitempty"`
	Report     *nodes.Report      `json:"said,omitempty"`
	Next       []fetch.NextRecord `json:"seen,omitempty"`
	Readers    []readers.Report   `json:"readers,omitempty"`
	Reply      *readers.Reply     `json:"reply,omitempty"`
	Refusals   []cache.Refusal    `json:"refusals,omitempty"`
	Passed     bool               `json:"lanes_passed,omitempty"`
	Transit    [][]transit.Member `json:"transit,omitempty"`
	Surveyed   *Surveyed          `json:"surveyed,omitempty"`

	Addresses json.RawMessage `json:"addresses,omitempty"`

	KeyError *laneconfig.KeyError `json:"key_error,omitempty"`
}

// Members is the cluster as its leader sees it.
type Members struct {
	Leader uint64   `json:"leader_id"`
	Term   uint64   `json:"term"`
	Last   uint64   `json:"last_index"` // the leader's
	Nodes  []Member `json:"nodes"`
}

// Member is one node.
type Member struct {
	ID        uint64 `json:"id"`
	Raft      string `json:"raft"` // host:port
	Voter     bool   `json:"voter"`
	Alive     bool   `json:"alive"`                // it has responded to the leader recently
	SilentMs  int64  `json:"silent_ms"`            // since its newest response to this leader; -1: there was none
	LastIndex uint64 `json:"last_index,omitempty"` // the last entry in its log then
	// Voteless is set for a node that withholds its vote after the loss of its data directory.
	Voteless bool `json:"voteless,omitempty"`
	// Data is set for a node that has announced --role data.
	Data bool `json:"data,omitempty"`
}

var errFrame = errors.New("admin: protocol violation")

func writeFrame(w io.Writer, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(body) > maxFrame {
		return fmt.Errorf("admin: %d bytes are more than a message may have", len(body))
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body))), body...))
	return err
}

// readFrame reads one message. Its memory grows with the bytes received, not with the declared length.
func readFrame(r io.Reader, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxFrame {
		return fmt.Errorf("%w: a message of %d bytes", errFrame, n)
	}
	body, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil {
		return err
	}
	if uint32(len(body)) < n {
		return io.ErrUnexpectedEOF
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("%w: %w", errFrame, err)
	}
	return nil
}
