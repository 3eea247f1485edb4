package lab

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Durations of faults. An election takes 0.5 to 1.5 s; a member's session lasts at least 6 s.
const (
	briefly = 2 * time.Second
	session = 7 * time.Second
)

// Fault is one way to hurt a cluster of three nodes.
type Fault struct {
	Name  string
	needs needs
	run   func(context.Context, *incident) error // returns when all nodes run again
}

// needs is what a fault requires of a cluster.
type needs struct {
	tags    []string
	network bool
}

var (
	proxied = needs{network: true}
	hooked  = needs{tags: []string{FaultsTag}}
)

// LeaderKilled kills the leader with SIGKILL and restarts it once the others serve.
var LeaderKilled = Fault{"leader killed", needs{}, func(ctx context.Context, in *incident) error {
	return in.killAndRestart(ctx, in.leader)
}}

// AllKilled kills all nodes with SIGKILL and restarts them at once. It also works on a single node.
var AllKilled = Fault{"all killed", needs{}, func(ctx context.Context, in *incident) error {
	in.kill(in.Nodes...)
	return in.Start(ctx)
}}

var catalogue = []Fault{
	LeaderKilled,
	{"follower killed", needs{}, func(ctx context.Context, in *incident) error {
		return in.killAndRestart(ctx, in.followers[0])
	}},
	AllKilled,
	{"rolling restart", needs{}, func(ctx context.Context, in *incident) error {
		return in.Roll(ctx, nil)
	}},
	{"leader stopped for longer than a session", needs{}, func(ctx context.Context, in *incident) error {
		return hang(ctx, in.leader, session)
	}},
	{"leader stopped again and again", needs{}, hangLeaders},
	{"follower stopped", needs{}, func(ctx context.Context, in *incident) error {
		return hang(ctx, in.followers[0], briefly)
	}},
	{"leader cut off", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, between(in.leader, in.followers...))
	}},
	{"leader hears nothing", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, routes(in.followers, in.leader))
	}},
	{"leader is not heard", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, routes([]*Node{in.leader}, in.followers...))
	}},
	{"follower cut off", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, between(in.followers[0], in.Others(in.followers[0])...))
	}},
	{"leader cut off from one of two", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, between(in.leader, in.followers[0]))
	}},
	{"followers cut off from one another", proxied, func(ctx context.Context, in *incident) error {
		return in.partition(ctx, between(in.followers[0], in.followers[1]))
	}},
	{"leader's disk slow", hooked, func(ctx context.Context, in *incident) error {
		return hook(ctx, "slow 100ms", in.leader)
	}},
	{"most disks slow", hooked, func(ctx context.Context, in *incident) error {
		return hook(ctx, "slow 100ms", in.followers...)
	}},
	{"sync fails", hooked, failSync},
	{"disk full", needs{}, fillDisk},
	{"log damaged and restored", needs{}, damageAndRestore},
	{"directory lost", needs{}, loseDirectory},
	NodeReplaced,
}

// Faults returns the faults of the catalogue whose names match a regular expression. No match is an error.
func Faults(pattern string) (faults []Fault, err error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, f := range catalogue {
		names = append(names, f.Name)
		if wanted.MatchString(f.Name) {
			faults = append(faults, f)
		}
	}
	if faults == nil {
		return nil, fmt.Errorf("no fault matches %q; the faults are: %s", pattern, strings.Join(names, ", "))
	}
	return faults, nil
}

func (in *incident) killAndRestart(ctx context.Context, n *Node) error {
	in.kill(n)
	back := time.Now().Add(in.Downtime)
	if err := in.served(ctx); err != nil {
		return err
	}
	Pause(ctx, time.Until(back))
	return n.Start(ctx)
}

func hang(ctx context.Context, n *Node, d time.Duration) error {
	if err := n.Hang(); err != nil {
		return err
	}
	Pause(ctx, d)
	return n.Wake()
}

func hangLeaders(ctx context.Context, in *incident) error {
	for range 3 {
		leader, err := in.Leader(ctx)
		if err != nil {
			return err
		}
		if err := hang(ctx, leader, briefly); err != nil {
			return err
		}
	}
	return nil
}

// routes returns the pairs of node ids from each sender to each receiver.
func routes(from []*Node, to ...*Node) (pairs [][2]int) {
	for _, f := range from {
		for _, t := range to {
			pairs = append(pairs, [2]int{f.ID, t.ID})
		}
	}
	return pairs
}

// between returns the routes in both directions.
func between(a *Node, b ...*Node) [][2]int {
	return append(routes([]*Node{a}, b...), routes(b, a)...)
}

func (in *incident) partition(ctx context.Context, routes [][2]int) error {
	in.net.hold(routes...)
	defer in.net.heal()
	Pause(ctx, 2*briefly)
	return ctx.Err()
}
