package cuts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
)

// hosts is the number of daemons, and of brokers.
const hosts = 3

// A host is a network namespace with one address on the bridge. The addresses are those for benchmarks (RFC 2544).
type host struct {
	name string // empty: the namespace of this process, which has the bridge and the clients
	addr string
}

var clientHost = host{addr: "198.18.0.1"}

func daemonHost(id int) host { return newHost("daemon", id, 10) }
func brokerHost(id int) host { return newHost("broker", id, 20) }

func newHost(kind string, id, base int) host {
	return host{fmt.Sprint(kind, id), fmt.Sprint("198.18.0.", base+id)}
}

// network is the hosts of one run.
type network struct {
	name     string
	dropping map[host]bool // hosts with rules
}

// newNetwork creates the bridge and the hosts. It refuses to run anywhere but in the new namespaces of [Run].
func newNetwork(ctx context.Context, name string) (*network, error) {
	links, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, l := range links {
		if os.Getpid() != 1 || l.Flags&net.FlagUp != 0 {
			return nil, errors.New("this process has no namespaces of its own; it must not touch the machine's network")
		}
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return nil, fmt.Errorf("keep mounts from the machine: %w", err)
	}
	// ip keeps the names of namespaces in /run, and JVMs read /proc by process id.
	for dir, kind := range map[string]string{"/run": "tmpfs", "/proc": "proc"} {
		if err := syscall.Mount(kind, dir, kind, 0, ""); err != nil {
			return nil, fmt.Errorf("mount %s: %w", dir, err)
		}
	}
	n := &network{name: name, dropping: map[host]bool{}}
	script := "link set lo up\nlink add name cuts type bridge\nlink set cuts up\naddress add " + clientHost.addr + "/24 dev cuts\n"
	if _, err := n.run(ctx, clientHost, script, "ip", "-batch", "-"); err != nil {
		return nil, err
	}
	for id := 1; id <= hosts; id++ {
		for _, h := range []host{daemonHost(id), brokerHost(id)} {
			if err := n.add(ctx, h); err != nil {
				return nil, err
			}
		}
	}
	return n, nil
}

func (n *network) add(ctx context.Context, h host) error {
	script := fmt.Sprintf("netns add %[1]s\nlink add name %[2]s type veth peer name eth0 netns %[1]s\nlink set %[2]s master cuts up\n", n.namespace(h), h.name)
	if _, err := n.run(ctx, clientHost, script, "ip", "-batch", "-"); err != nil {
		return err
	}
	_, err := n.run(ctx, h, "link set lo up\nlink set eth0 up\naddress add "+h.addr+"/24 dev eth0\n", "ip", "-batch", "-")
	return err
}

func (n *network) namespace(h host) string { return n.name + "-" + h.name }

// command returns the command line that runs args on a host.
func (n *network) command(h host, args ...string) []string {
	if h == clientHost {
		return args
	}
	return append([]string{"ip", "netns", "exec", n.namespace(h)}, args...)
}

func (n *network) run(ctx context.Context, h host, input string, args ...string) (string, error) {
	args = n.command(h, args...)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return string(out), nil
}

// A route is one direction between two hosts.
type route struct {
	from, to host
	port     string // the TCP port at to; empty: all packets
}

func inbound(to host, from ...host) (routes []route) {
	for _, h := range from {
		routes = append(routes, route{from: h, to: to})
	}
	return routes
}

func outbound(from host, to ...host) (routes []route) {
	for _, h := range to {
		routes = append(routes, route{from: from, to: h})
	}
	return routes
}

func between(h host, others ...host) []route {
	return append(inbound(h, others...), outbound(h, others...)...)
}

// drop drops the packets of routes. The receiver does it, because a sender would be told of the drop by an error.
func (n *network) drop(ctx context.Context, routes []route) error {
	rules := map[host]string{}
	for _, r := range routes {
		match := "ip saddr " + r.from.addr
		if r.port != "" {
			match += " tcp dport " + r.port
		}
		rules[r.to] += match + " counter drop\n"
	}
	for h, text := range rules {
		n.dropping[h] = true
		if _, err := n.run(ctx, h, "table ip cuts {\nchain input {\ntype filter hook input priority 0\n"+text+"}\n}\n", "nft", "-f", "-"); err != nil {
			return err
		}
	}
	return nil
}

var someDropped = regexp.MustCompile(`counter packets [1-9]`)

// heal removes all rules. It is an error if they have dropped nothing.
func (n *network) heal(ctx context.Context) error {
	dropped := false
	for h := range n.dropping {
		rules, err := n.run(ctx, h, "", "nft", "list", "table", "ip", "cuts")
		if err == nil {
			_, err = n.run(ctx, h, "", "nft", "delete", "table", "ip", "cuts")
		}
		if err != nil {
			return err
		}
		dropped = dropped || someDropped.MatchString(rules)
	}
	clear(n.dropping)
	if !dropped {
		return errors.New("the cut has dropped no packet")
	}
	return nil
}
