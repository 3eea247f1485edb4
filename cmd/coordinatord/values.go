package main

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// unitValue is a duration that is written as a whole number of its unit, as Kafka's settings are.
type unitValue struct {
	d    *time.Duration
	unit time.Duration
}

func (v *unitValue) String() string {
	if v.d == nil {
		return "0"
	}
	return strconv.FormatInt(int64(*v.d/v.unit), 10)
}

func (v *unitValue) Set(s string) error {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return errors.New("it is a whole number, the unit is part of the name")
	}
	if n > math.MaxInt64/int64(v.unit) || n < math.MinInt64/int64(v.unit) {
		return errors.New("it is out of range")
	}
	*v.d = time.Duration(n) * v.unit
	return nil
}

func (v *unitValue) Type() string { return "int" }

// brokerIDValue is the id of a broker, or none.
type brokerIDValue struct{ id *int32 }

func (v *brokerIDValue) String() string {
	if v.id == nil || *v.id == daemon.AnyBrokerID {
		return ""
	}
	return strconv.Itoa(int(*v.id))
}

func (v *brokerIDValue) Set(s string) error {
	id, err := strconv.ParseInt(s, 0, 32)
	if err != nil || id < 0 {
		return errors.New("a broker id is a whole number, at least 0")
	}
	*v.id = int32(id)
	return nil
}

func (v *brokerIDValue) Type() string { return "int" }

// wordValue is one of a few words.
type wordValue[T ~string] struct {
	v     *T
	words []T
}

func newWordValue[T ~string](v *T, words ...T) *wordValue[T] { return &wordValue[T]{v, words} }

func (w *wordValue[T]) String() string {
	if w.v == nil {
		return ""
	}
	return string(*w.v)
}

func (w *wordValue[T]) Set(s string) error {
	if !slices.Contains(w.words, T(s)) {
		names := make([]string, len(w.words))
		for i, word := range w.words {
			names[i] = string(word)
		}
		return fmt.Errorf("it is %s or %s", strings.Join(names[:len(names)-1], ", "), names[len(names)-1])
	}
	*w.v = T(s)
	return nil
}

func (w *wordValue[T]) Type() string { return "word" }

// Kafka's names of the isolation levels.
const (
	readUncommitted = "read_uncommitted"
	readCommitted   = "read_committed"
)

// isolationValue is an isolation level.
type isolationValue struct{ committed *bool }

func (v *isolationValue) String() string {
	if v.committed != nil && *v.committed {
		return readCommitted
	}
	return readUncommitted
}

func (v *isolationValue) Set(s string) error {
	if s != readCommitted && s != readUncommitted {
		return errors.New("it is " + readUncommitted + " or " + readCommitted)
	}
	*v.committed = s == readCommitted
	return nil
}

func (v *isolationValue) Type() string { return "word" }

// portsValue is first-last.
type portsValue struct{ r *daemon.PortRange }

func (v *portsValue) String() string {
	if v.r == nil {
		return ""
	}
	return v.r.String()
}

func (v *portsValue) Set(s string) error {
	first, last, ok := strings.Cut(s, "-")
	f, err1 := strconv.ParseUint(strings.TrimSpace(first), 10, 16)
	l, err2 := strconv.ParseUint(strings.TrimSpace(last), 10, 16)
	if !ok || err1 != nil || err2 != nil || f == 0 || l < f {
		return errors.New("it is first-last with ports between 1 and 65535, such as 9193-9224")
	}
	*v.r = daemon.PortRange{First: uint16(f), Last: uint16(l)}
	return nil
}

func (v *portsValue) Type() string { return "ports" }

// hostsValue is host:port,... .
type hostsValue struct{ hosts *[]string }

func (v *hostsValue) String() string {
	if v.hosts == nil {
		return ""
	}
	return strings.Join(*v.hosts, ",")
}

func (v *hostsValue) Set(s string) error {
	var hosts []string
	for h := range strings.SplitSeq(s, ",") {
		h = strings.TrimSpace(h)
		if err := checkHostPort(h); err != nil {
			return err
		}
		hosts = append(hosts, h)
	}
	*v.hosts = hosts
	return nil
}

func (v *hostsValue) Type() string { return "addresses" }

// namesValue is name,... .
type namesValue struct{ names *[]string }

func (v *namesValue) String() string {
	if v.names == nil {
		return ""
	}
	return strings.Join(*v.names, ",")
}

func (v *namesValue) Set(s string) error {
	var names []string
	for name := range strings.SplitSeq(s, ",") {
		if name = strings.TrimSpace(name); name == "" {
			return fmt.Errorf("%q has an empty name", s)
		}
		names = append(names, name)
	}
	*v.names = names
	return nil
}

func (v *namesValue) Type() string { return "names" }

func checkHostPort(s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" {
		return fmt.Errorf("%q is not host:port", s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q has no port between 1 and 65535", s)
	}
	return nil
}

// peersValue is id@host:port,... .
type peersValue struct{ peers *[]daemon.Peer }

func (v *peersValue) String() string {
	if v.peers == nil {
		return ""
	}
	parts := make([]string, len(*v.peers))
	for i, p := range *v.peers {
		parts[i] = fmt.Sprintf("%d@%s", p.ID, p.Addr)
	}
	return strings.Join(parts, ",")
}

func (v *peersValue) Set(s string) error {
	var peers []daemon.Peer
	if strings.TrimSpace(s) != "" {
		for part := range strings.SplitSeq(s, ",") {
			id, addr, ok := strings.Cut(strings.TrimSpace(part), "@")
			n, err := strconv.ParseUint(id, 10, 64)
			if !ok || err != nil || n == 0 {
				return fmt.Errorf("%q is not id@host:port with an id of at least 1", part)
			}
			if err := checkHostPort(addr); err != nil {
				return err
			}
			peers = append(peers, daemon.Peer{ID: n, Addr: addr})
		}
	}
	*v.peers = peers
	return nil
}

func (v *peersValue) Type() string { return "voters" }

// maxPartitions bounds what one --topics entry asks of the in-process Kafka.
const maxPartitions = 10_000

// topicsValue is name:partitions,...; several uses add up.
type topicsValue struct{ topics *[]daemon.TopicSpec }

func (v *topicsValue) String() string {
	if v.topics == nil {
		return ""
	}
	parts := make([]string, len(*v.topics))
	for i, t := range *v.topics {
		parts[i] = fmt.Sprintf("%s:%d", t.Name, t.Partitions)
	}
	return strings.Join(parts, ",")
}

func (v *topicsValue) Set(s string) error {
	for part := range strings.SplitSeq(s, ",") {
		name, count, ok := strings.Cut(strings.TrimSpace(part), ":")
		if !ok || name == "" {
			return fmt.Errorf("%q is not name:partitions", part)
		}
		if !kafka.LegalTopic(name) {
			return fmt.Errorf("%q is no name that Kafka takes: up to 249 letters, digits, dots, underscores and dashes", name)
		}
		n, err := strconv.ParseInt(count, 10, 32)
		if err != nil || n < 1 || n > maxPartitions {
			return fmt.Errorf("%q: partitions are a number from 1 to %d", part, maxPartitions)
		}
		for _, t := range *v.topics {
			if t.Name == name {
				return fmt.Errorf("topic %q is named twice", name)
			}
		}
		*v.topics = append(*v.topics, daemon.TopicSpec{Name: name, Partitions: int32(n)})
	}
	return nil
}

func (v *topicsValue) Type() string { return "topics" }
