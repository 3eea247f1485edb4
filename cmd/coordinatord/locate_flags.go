package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The flags that name a running daemon: by any of its ports, or by a specific one.
const (
	daemonFlag    = "daemon"
	bootstrapFlag = "bootstrap"
	httpFlag      = "http"
	nodeFlag      = "node"
)

var portFlags = []string{bootstrapFlag, httpFlag, nodeFlag}

// acceptAnyPort lets each command below cmd that connects to a daemon take any of the daemon's addresses.
func (a *app) acceptAnyPort(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		a.acceptAnyPort(child)
	}
	fs := cmd.Flags()
	needed := slices.DeleteFunc(slices.Clone(portFlags), func(name string) bool { return fs.Lookup(name) == nil })
	if len(needed) == 0 || cmd.Annotations[runsDaemon] != "" {
		return
	}
	fs.String(daemonFlag, "", "any address of the daemon, `host:port`; its other ports are found from there")
	l := newLocator()
	l.flags.VisitAll(func(f *pflag.Flag) {
		if fs.Lookup(f.Name) == nil {
			f.Hidden = true
			fs.AddFlag(f)
		}
	})
	body := cmd.RunE
	cmd.RunE = a.body(func(cmd *cobra.Command, args []string) error {
		for _, want := range needed {
			if from := a.namingFlag(fs, want); from != want {
				if err := l.setPort(cmd.Context(), fs, from, want); err != nil {
					return err
				}
			}
		}
		return body(cmd, args)
	})
}

// namingFlag returns the flag from which the port want is to be found. The flag of another port counts only on the command line: in
// the environment or a file it is meant for other commands, and may name another daemon.
func (a *app) namingFlag(fs *pflag.FlagSet, want string) string {
	best := want
	if a.sources[daemonFlag] > a.sources[want] && fs.Lookup(daemonFlag).Value.String() != "" {
		best = daemonFlag
	}
	for _, name := range portFlags {
		if a.sources[name] == sourceCommandLine && a.sources[best] < sourceCommandLine {
			best = name
		}
	}
	return best
}

// setPort sets the flag want to the matching port of the daemon that the flag from names.
func (l *locator) setPort(ctx context.Context, fs *pflag.FlagSet, from, want string) (err error) {
	fs.Visit(func(f *pflag.Flag) {
		if own := l.flags.Lookup(f.Name); own != nil && own != f && err == nil {
			err = own.Value.Set(f.Value.String())
		}
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, l.peer.timeout)
	defer cancel()
	for addr := range strings.SplitSeq(fs.Lookup(from).Value.String(), ",") {
		addr, kind := strings.TrimSpace(addr), from
		if scheme, rest, _ := strings.Cut(addr, "://"); from == daemonFlag && (scheme == "http" || scheme == "https") {
			if scheme == "https" && l.client.http.ca == "" && l.client.http.cert == "" {
				return usagef("--%s: https needs --http-tls-ca or --http-tls-cert", from)
			}
			addr, kind = strings.TrimSuffix(rest, "/"), httpFlag
		}
		if strings.HasPrefix(addr, ":") {
			addr = "localhost" + addr
		}
		if err := checkHostPort(addr); err != nil {
			return usagef("--%s: %w", from, err)
		}
		var found string
		if found, err = l.find(ctx, kind, addr, want); err == nil {
			return fs.Set(want, found)
		}
		err = fmt.Errorf("--%s %s: %w", from, addr, err)
	}
	return err
}
