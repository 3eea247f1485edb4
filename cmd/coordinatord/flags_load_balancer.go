package main

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/daemon"
)

func registerLoadBalancer(fs *pflag.FlagSet, b *daemon.LoadBalancer) {
	fs.StringVar((*string)(&b.Template), "advertise-template", "", "address advertised for each broker, such as b{broker}-n{node}.example.com:443; it must lead to --listen, which routes by the TLS server name")
	fs.Int32Var(&b.PortOffset, "advertise-port-offset", 0, "added to the ports of --listen and --broker-ports when they are advertised")
	fs.Var(&networksValue{&b.Proxies}, "proxy-protocol-from", "addresses or networks of load balancers, whose connections must begin with a PROXY header: 10.0.0.0/24,...")
}

// networksValue is a list of IP addresses and networks.
type networksValue struct{ networks *[]netip.Prefix }

func (v *networksValue) String() string {
	if v.networks == nil {
		return ""
	}
	var texts []string
	for _, network := range *v.networks {
		texts = append(texts, network.String())
	}
	return strings.Join(texts, ",")
}

func (v *networksValue) Set(s string) error {
	var networks []netip.Prefix
	for text := range strings.FieldsSeq(strings.ReplaceAll(s, ",", " ")) {
		network, _ := netip.ParsePrefix(text)
		if ip, err := netip.ParseAddr(text); err == nil {
			network = netip.PrefixFrom(ip, ip.BitLen())
		}
		if !network.IsValid() || network.Addr().Is4In6() { // a mapped address would never match
			return fmt.Errorf("%q is not an address such as 10.0.0.7, or a network such as 10.0.0.0/24 or fd00::/64", text)
		}
		networks = append(networks, network)
	}
	*v.networks = networks
	return nil
}

func (v *networksValue) Type() string { return "networks" }
