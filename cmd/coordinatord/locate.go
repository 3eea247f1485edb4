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

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// locator finds one port of a daemon from another. A kind of port is identified by the name of its flag.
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

// find returns the address of the daemon's port of kind want, given the address of its port of the given kind.
func (l *locator) find(ctx context.Context, kind, addr, want string) (string, error) {
	if kind == want {
		return addr, nil
	}
	kind, addrs, err := l.identify(ctx, kind, addr)
	if err != nil || kind == want {
		return addr, err
	}
	target := map[string]string{bootstrapFlag: addrs.Bootstrap, httpFlag: addrs.HTTP, nodeFlag: addrs.Raft}[want]
	switch {
	case target == "" && want == nodeFlag:
		return "", errors.New("the daemon is not in a cluster: it runs without --cluster and --join")
	case target == "":
		return "", fmt.Errorf("this command needs the daemon's --%s, which is disabled", want)
	}
	var failures []string
	for _, candidate := range candidates(ctx, addr, target) {
		// Behind a port mapping the same number may belong to another daemon, whose groups the command must not touch.
		there, err := l.requestAddresses(ctx, want, candidate)
		if err == nil && there.Process == addrs.Process {
			return candidate, nil
		}
		if err == nil {
			err = fmt.Errorf("another daemon listens at %s", candidate)
		}
		failures = append(failures, printable(err.Error()))
	}
	return "", fmt.Errorf("this command needs the daemon's --%s; set that flag or its credentials:\n  %s", want, strings.Join(failures, "\n  "))
}

// identify requests the daemon's addresses at addr. For --daemon it tries each protocol, and returns the kind of port that responded.
func (l *locator) identify(ctx context.Context, kind, addr string) (string, httpapi.Addresses, error) {
	if kind != daemonFlag {
		addrs, err := l.requestAddresses(ctx, kind, addr)
		return kind, addrs, err
	}
	var failures []string
	for _, kind := range portFlags {
		addrs, err := l.requestAddresses(ctx, kind, addr)
		if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
			return kind, addrs, fmt.Errorf("cannot connect: %w", dial)
		}
		if err == nil || errors.Is(err, gateway.ErrNoAddresses) {
			return kind, addrs, err
		}
		failures = append(failures, fmt.Sprintf("as --%s: %s", kind, printable(err.Error())))
	}
	return "", httpapi.Addresses{}, fmt.Errorf("the address is not a daemon's port:\n  %s", strings.Join(failures, "\n  "))
}

func (l *locator) requestAddresses(ctx context.Context, kind, addr string) (addrs httpapi.Addresses, err error) {
	var response json.RawMessage
	switch kind {
	case httpFlag:
		l.client.http.addr = addr
		err = l.client.get(ctx, "/v1/addresses", &response)
	case bootstrapFlag:
		security, invalid := l.client.security.validSecurity()
		if invalid != nil {
			return addrs, invalid
		}
		response, err = security.RequestAddresses(ctx, addr)
	case nodeFlag:
		l.peer.node = addr
		client, invalid := l.peer.client()
		if invalid != nil {
			return addrs, invalid
		}
		response, err = client.Addresses(ctx)
	}
	if err == nil {
		err = json.Unmarshal(response, &addrs)
	}
	return addrs, err
}

// candidates returns the addresses at which this machine may reach the port that the daemon reports as target. reached is the address
// at which the daemon has responded.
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
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // if the lookup fails, the host is treated as remote
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}
