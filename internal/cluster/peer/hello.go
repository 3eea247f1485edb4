package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

// Kind is the purpose of a connection.
type Kind uint8

// Kinds of connections.
const (
	Raft  Kind = 1 // hashicorp/raft's own messages
	Relay Kind = 2 // requests of clients, forwarded to the leader
	Admin Kind = 3 // the operator's commands and queries between nodes
	Ping  Kind = 4 // single bytes that are echoed; see Probe

	Redirect Kind = 5 // hashes of groups that Kafka coordinates, 8 bytes each, without a response
)

// String names the kind for the log.
func (k Kind) String() string {
	switch k {
	case Raft:
		return "raft"
	case Relay:
		return "relay"
	case Admin:
		return "admin"
	case Ping:
		return "ping"
	case Redirect:
		return "redirect"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Limits of the handshake's fields.
const (
	maxName   = 255 // bytes of a cluster name
	maxReason = 512 // bytes of a refusal

	helloHead   = 4 + 1 + 1 + 1 + 1 + 2 + 8 + 8 + 1
	welcomeHead = 4 + 1 + 1 + 8 + 1 + 2
)

const magic = "CDPR"

// Status is the result of a handshake.
type Status uint8

// Statuses of a handshake.
const (
	StatusOK          Status = 0
	StatusVersion     Status = 1 // no version in common
	StatusNode        Status = 2 // another node was meant
	StatusCluster     Status = 3 // another Kafka cluster
	StatusDuplicateID Status = 4 // both sides have the same node id
	StatusKind        Status = 5 // a kind, or a shard, that this node does not know
	StatusNotReady    Status = 6 // the node is starting or stopping; retriable
	StatusName        Status = 7 // the certificate names no permitted peer
)

// hello is the dialling side's part of the handshake.
type hello struct {
	low, high version.Version
	kind      Kind
	shard     uint16
	from, to  uint64
	cluster   string
}

func (h *hello) bytes() []byte {
	b := []byte(magic)
	b = append(b, byte(h.low), byte(h.high), byte(h.kind), 0)
	b = binary.BigEndian.AppendUint16(b, h.shard)
	b = binary.BigEndian.AppendUint64(b, h.from)
	b = binary.BigEndian.AppendUint64(b, h.to)
	cluster := h.cluster[:min(len(h.cluster), maxName)]
	b = append(b, byte(len(cluster)))
	return append(b, cluster...)
}

// errNotDaemon is the error of a connection whose first bytes are not a daemon's handshake.
var errNotDaemon = errors.New("peer: not a daemon's handshake")

// readHello reads a hello; the first four bytes decide whether more is waited for.
func readHello(r io.Reader) (*hello, error) {
	var buf [helloHead + maxName]byte
	if _, err := io.ReadFull(r, buf[:len(magic)]); err != nil {
		return nil, err
	}
	if string(buf[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w (%s)", errNotDaemon, guessProtocol(buf[:len(magic)]))
	}
	if _, err := io.ReadFull(r, buf[len(magic):helloHead]); err != nil {
		return nil, err
	}
	b := buf[len(magic):]
	h := &hello{
		low: version.Version(b[0]), high: version.Version(b[1]), kind: Kind(b[2]), shard: binary.BigEndian.Uint16(b[4:]),
		from: binary.BigEndian.Uint64(b[6:]), to: binary.BigEndian.Uint64(b[14:]),
	}
	name := buf[helloHead : helloHead+int(b[22])]
	if _, err := io.ReadFull(r, name); err != nil {
		return nil, err
	}
	h.cluster = string(name)
	return h, nil
}

// guessProtocol names the protocol that the first bytes probably belong to.
func guessProtocol(b []byte) string {
	switch {
	case string(b) == "GET " || string(b) == "POST" || string(b) == "HEAD":
		return "it looks like an HTTP client"
	case (b[0] == 0x16 || b[0] == 0x15) && b[1] == 3: // a handshake or an alert
		return "it wants TLS, which is not configured here"
	case b[0] == 0:
		return "it looks like a Kafka client; clients connect to --listen and --broker-ports"
	}
	return fmt.Sprintf("it begins with %x", b)
}

// welcome is the accepting side's response to a hello.
type welcome struct {
	version version.Version
	status  Status
	node    uint64
	cluster string
	reason  string
}

func (w *welcome) bytes() []byte {
	cluster, reason := w.cluster[:min(len(w.cluster), maxName)], w.reason[:min(len(w.reason), maxReason)]
	b := []byte(magic)
	b = append(b, byte(w.version), byte(w.status))
	b = binary.BigEndian.AppendUint64(b, w.node)
	b = append(b, byte(len(cluster)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(reason)))
	b = append(b, cluster...)
	return append(b, reason...)
}

func readWelcome(r io.Reader) (*welcome, error) {
	var buf [welcomeHead + maxName + maxReason]byte
	if _, err := io.ReadFull(r, buf[:len(magic)]); err != nil {
		return nil, err
	}
	if string(buf[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w (%s)", errNotDaemon, guessProtocol(buf[:len(magic)]))
	}
	if _, err := io.ReadFull(r, buf[len(magic):welcomeHead]); err != nil {
		return nil, err
	}
	b := buf[len(magic):]
	w := &welcome{version: version.Version(b[0]), status: Status(b[1]), node: binary.BigEndian.Uint64(b[2:])}
	cluster, reason := int(b[10]), int(binary.BigEndian.Uint16(b[11:]))
	if reason > maxReason {
		return nil, fmt.Errorf("%w (a reason of %d bytes)", errNotDaemon, reason)
	}
	rest := buf[welcomeHead : welcomeHead+cluster+reason]
	if _, err := io.ReadFull(r, rest); err != nil {
		return nil, err
	}
	w.cluster, w.reason = string(rest[:cluster]), string(rest[cluster:])
	return w, nil
}
