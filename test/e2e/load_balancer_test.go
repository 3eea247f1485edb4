package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestBadLoadBalancerSettings(t *testing.T) {
	t.Parallel()
	const template, encrypted = "--advertise-template=b{broker}.kafka.localhost:443", " --tls-cert=c --tls-key=k"
	serve := serveBeside(t, fmt.Sprint("127.0.0.1:", freePort(t)))
	for flags, want := range map[string]string{
		"--advertise-template=kafka.localhost:443" + encrypted: "--advertise-template.*{broker}",
		template: "--tls-cert.*only TLS",
		template + encrypted + " --tls-mode=optional":    "--tls-mode.*all clients",
		"--advertise-port-offset=65535":                  "--advertise-port-offset.*between 1 and 65535",
		"--advertise-port-offset=-65535":                 "--advertise-port-offset.*between 1 and 65535",
		"--advertise-port-offset=1 --listen=127.0.0.1:0": "fixed port",
		"--proxy-protocol-from=localhost":                "proxy-protocol-from.*not an address",
		"--proxy-protocol-from=::1,127.0.0.0/33":         "proxy-protocol-from.*not an address",
	} {
		r := runCommand(t, nil, slices.Concat(serve, strings.Fields(flags))...)
		require.Equal(t, exitUsage, r.code, flags)
		require.Regexp(t, want, r.stderr)
	}
}

func TestPortOffset(t *testing.T) {
	t.Parallel()
	shifted := func(addr string, by int) string {
		return fmt.Sprint("127.0.0.1:", int(netip.MustParseAddrPort(addr).Port())+by)
	}
	firstPort := func(d *node) string {
		first, _, _ := strings.Cut(lab.Flag(d.Args, "--broker-ports"), "-")
		return "127.0.0.1:" + first
	}
	c := newCluster(t, 1, 1, "--advertise-port-offset", "-1000")
	c.start(1)
	alone := start(t, serveBeside(t, c.kafka.ListenAddrs()[0], "--advertise-port-offset", "-1000")...)
	for _, d := range []*node{c.node(1), alone} {
		require.Equal(t, shifted(d.Bootstrap, -1000), d.Daemon().Bootstrap)
		require.Equal(t, map[int32]string{0: shifted(firstPort(d), -1000)}, d.advertised())
	}
}
