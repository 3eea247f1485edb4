package main

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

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
		return errors.New("must be a broker id: an integer, at least 0")
	}
	*v.id = int32(id)
	return nil
}

func (v *brokerIDValue) Type() string { return "int" }

// parseMode accepts auto, or a boolean in any of its spellings.
func parseMode(s string) (daemon.Mirroring, error) {
	if on, err := strconv.ParseBool(s); err == nil {
		s = strconv.FormatBool(on)
	} else if s != string(daemon.MirrorAuto) {
		return "", errors.New("must be auto, true or false")
	}
	return daemon.Mirroring(s), nil
}

// mirrorValue is a mode.
type mirrorValue struct{ mode *daemon.Mirroring }

func (v mirrorValue) String() string { return string(*v.mode) }

func (v mirrorValue) Set(s string) (err error) {
	*v.mode, err = parseMode(s)
	return err
}

func (mirrorValue) Type() string { return "mode" }

// adoptValue is a mode in which auto means true.
type adoptValue struct{ on *bool }

func (v adoptValue) String() string { return strconv.FormatBool(*v.on) }

func (v adoptValue) Set(s string) error {
	mode, err := parseMode(s)
	*v.on = mode != daemon.MirrorNever
	return err
}

func (adoptValue) Type() string { return "mode" }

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
		return errors.New("must be first-last with ports between 1 and 65535, such as 9193-9224")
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

// maxPartitions bounds the partitions of a topic of dev's fake Kafka.
const maxPartitions = 10_000

// topicsValue is name:partitions,...; several uses add up.
type topicsValue struct{ topics *[]fakekafka.TopicSpec }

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
			return fmt.Errorf("%q is not a valid topic name: use up to 249 letters, digits, dots, underscores and dashes", name)
		}
		n, err := strconv.ParseInt(count, 10, 32)
		if err != nil || n < 1 || n > maxPartitions {
			return fmt.Errorf("%q: the partition count must be from 1 to %d", part, maxPartitions)
		}
		for _, t := range *v.topics {
			if t.Name == name {
				return fmt.Errorf("topic %q is named twice", name)
			}
		}
		*v.topics = append(*v.topics, fakekafka.TopicSpec{Name: name, Partitions: int32(n)})
	}
	return nil
}

func (v *topicsValue) Type() string { return "topics" }
