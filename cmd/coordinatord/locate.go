package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// locator finds one port of a daemon from another. A kind of port goes by the name of its flag.
type locator struct {
	flags  *pflag.FlagSet // the addresses and credentials of all three ports
	client clientFlags
	peer   clusterFlags
}

func newLocator() *locator {
	var holder cobra.Command
	l := &locator{flags: holder.Flags()}
	l.flags.Var(&hostsValue{&l.client.bootstrap}, bootstrapFlag, "")
	l.client.security = *newDaemonFlags()
	l.client.security.registerSecurity(&holder)
	l.client.http.register(&holder)
	l.peer.register(&holder)
	return l
}

// find returns the address of the port want of the daemon whose port of that kind is at addr.
func (l *locator) find(ctx context.Context, kind, addr, want string) (string, error) {
	if kind == want {
		return addr, nil
	}
	kind, told, err := l.identify(ctx, kind, addr)
	if err != nil || kind == want {
		return addr, err
	}
	target := map[string]string{bootstrapFlag: told.Bootstrap, httpFlag: told.HTTP, nodeFlag: told.Raft}[want]
	switch {
	case target == "" && want == nodeFlag:
		return "", errors.New("the daemon is no node of a cluster: it runs without --cluster and --join")
	case target == "":
		return "", fmt.Errorf("this command needs the daemon's --%s, which is off", want)
	}
	var failures []string
	for _, candidate := range candidates(ctx, addr, target) {
		// Behind a port mapping the same number may belong to another daemon, whose groups the command must not touch.
		there, err := l.ask(ctx, want, candidate)
		if err == nil && there.Process == told.Process {
			return candidate, nil
		}
		if err == nil {
			err = fmt.Errorf("another daemon answers at %s", candidate)
		}
		failures = append(failures, printable(err.Error()))
	}
	return "", fmt.Errorf("this command needs the daemon's --%s; set that flag or its credentials:\n  %s", want, strings.Join(failures, "\n  "))
}

// identify asks the port at addr. For --daemon it tries each protocol, and returns the kind that answered.
func (l *locator) identify(ctx context.Context, kind, addr string) (string, httpapi.Addresses, error) {
	if kind != daemonFlag {
		told, err := l.ask(ctx, kind, addr)
		return kind, told, err
	}
	var failures []string
	for _, kind := range portFlags {
		told, err := l.ask(ctx, kind, addr)
		if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
			return kind, told, fmt.Errorf("no daemon answers: %w", dial)
		}
		if err == nil || errors.Is(err, gateway.ErrNoAddresses) {
			return kind, told, err
		}
		failures = append(failures, fmt.Sprintf("as --%s: %s", kind, printable(err.Error())))
	}
	return "", httpapi.Addresses{}, fmt.Errorf("it does not answer as a port of a daemon:\n  %s", strings.Join(failures, "\n  "))
}

func (l *locator) ask(ctx context.Context, kind, addr string) (told httpapi.Addresses, err error) {
	var answer json.RawMessage
	switch kind {
	case httpFlag:
		l.client.http.addr = addr
		err = l.client.get(ctx, "/v1/addresses", &answer)
	case bootstrapFlag:
		security, invalid := l.client.security.finishSecurity()
		if invalid != nil {
			return told, invalid
		}
		answer, err = security.RequestAddresses(ctx, addr)
	case nodeFlag:
		l.peer.node = addr
		client, invalid := l.peer.client()
		if invalid != nil {
			return told, invalid
		}
		answer, err = client.Addresses(ctx)
	}
	if err == nil {
		err = json.Unmarshal(answer, &told)
	}
	return told, err
}

// candidates returns where the port that the daemon calls target may be, seen from here. The daemon has answered at reached.
func candidates(ctx context.Context, reached, target string) []string {
	reachedHost, _, _ := net.SplitHostPort(reached)
	host, port, _ := net.SplitHostPort(target)
	all := []string{net.JoinHostPort(reachedHost, port)}
	local := isThisMachine(ctx, reachedHost)
	switch ip := net.ParseIP(host); {
	case host == "" || ip.IsUnspecified():
		if local {
			all = append(all, net.JoinHostPort("127.0.0.1", port)) // where --http and --raft-listen are by default
		}
	case local || host != "localhost" && !ip.IsLoopback():
		all = append(all, target)
	}
	return slices.Compact(all)
}

func isThisMachine(ctx context.Context, host string) bool {
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // without an answer the host counts as remote
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}
