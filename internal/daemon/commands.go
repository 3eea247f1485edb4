package daemon

import (
	"cmp"
	"net"
	"path/filepath"
	"strings"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// commands says how an operator's command reaches this daemon. It names the daemon's own files, so the flags work as they are on its
// machine. It never names the daemon's login to Kafka: a command should have the rights of its operator.
func (p *process) commands() httpapi.Commands {
	addrs := p.addresses()
	var words []string
	add := func(flag, value string) { words = append(words, "--"+flag, attention.ShellWord(value)) }
	add("daemon", addrs.Bootstrap)
	needsTLS := p.cfg.TLS.Cert != "" && !tlsModes[p.cfg.TLS.Mode]
	if host, _, err := net.SplitHostPort(addrs.HTTP); needsTLS && err == nil { // without TLS a command cannot ask the client port for it
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host, _, _ = net.SplitHostPort(addrs.Bootstrap)
		}
		add("http", withHost(addrs.HTTP, host))
	}
	for _, file := range [][2]string{{"http-token-file", p.cfg.HTTPAccess.TokenFile}, {"http-tls-cert", p.cfg.HTTPAccess.Cert}} {
		if flag, path := file[0], file[1]; path != "" {
			absolute, _ := filepath.Abs(path)
			add(flag, cmp.Or(absolute, path))
		}
	}
	return httpapi.Commands{Flags: strings.Join(words, " "), NeedLogin: needsTLS || strings.HasPrefix(p.cfg.Security.Protocol, "SASL")}
}
