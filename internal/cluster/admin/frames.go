package admin

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view/advance"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// maxFrame bounds a request and an answer.
const maxFrame = 1 << 20

// Operations.
const (
	opStanding  = "standing" // of the node that is asked
	opMembers   = "members"  // of the cluster, from the leader
	opAdd       = "add"      // a learner
	opPromote   = "promote"
	opRemove    = "remove"
	opTransfer  = "transfer"
	opSnapshot  = "snapshot"  // of the node that is asked
	opNode      = "node"      // what the node that is asked says of itself
	opAnnounce  = "announce"  // a node says it to the leader
	opLook      = "look"      // what the node that is asked has read of views
	opSummaries = "summaries" // news of the logs behind views, for the leader
	opViews     = "views"     // a change of the views; releases before them refuse it as a request that they do not know

	opAddresses = "addresses" // the ports of the node that is asked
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
	// Places are offsets in partitions of views.
	Places []advance.Place `json:"places,omitempty"`
	// Summaries is a summary.Image in its byte form.
	Summaries []byte `json:"summaries,omitempty"`
	// WaitMs shortens the time for which the node looks for a leader, so that its answer arrives before the caller gives up.
	WaitMs int64 `json:"wait_ms,omitempty"`
	// Passed marks a forwarded request. A second forwarding could loop between two nodes that take each other for the leader.
	Passed bool `json:"passed,omitempty"`
}

// Codes of a response.
const (
	codeOK       = ""
	codeRefused  = "refused"  // it would be unsafe, or makes no sense
	codeNoLeader = "noleader" // nobody leads as far as the node knows, or leadership has moved: worth another try
	codeStarting = "starting" // the node has not opened its log yet
	codeFailed   = "failed"
)

// response is the answer.
type response struct {
	Code     string              `json:"code,omitempty"`
	Error    string              `json:"error,omitempty"`
	Standing *raftstore.Standing `json:"standing,omitempty"`
	Members  *Members            `json:"members,omitempty"`
	Report   *nodes.Report       `json:"said,omitempty"`
	Seen     []cache.Seen        `json:"seen,omitempty"`

	Addresses json.RawMessage `json:"addresses,omitempty"`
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
	Alive     bool   `json:"alive"`                // it has answered the leader lately
	SilentMs  int64  `json:"silent_ms"`            // since its newest answer to this leader; -1: there was none
	LastIndex uint64 `json:"last_index,omitempty"` // the last entry in its log then
	// Voteless is set for a node that withholds its vote after the loss of its data directory.
	Voteless bool `json:"voteless,omitempty"`
}

var errFrame = errors.New("admin: the other side does not keep to the protocol")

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

// readFrame reads one message. What it allocates is bounded by what has really arrived, and a little.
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
