package main

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
)

// nextSteps returns the commands that dev suggests once it serves. program is the name under which it was started.
func nextSteps(program, bootstrap string, cfg *daemon.Config, kafka *fakekafka.Config) string {
	topic := "orders" // the fake Kafka creates it on first use
	if len(kafka.Topics) > 0 {
		topic = kafka.Topics[0].Name
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nNext, in another terminal:\n  produce:  echo hello | kcat -b %s -P -t %s\n", bootstrap, topic)
	fmt.Fprintf(&b, "  consume:  kcat -b %s -X auto.offset.reset=earliest -G g1 %s\n", bootstrap, topic)
	fmt.Fprintf(&b, "  lanes:    %s lanes enable g1 --bootstrap %s  # more consumers than partitions get work\n", program, bootstrap)
	if cfg.HTTP != "" {
		fmt.Fprintf(&b, "  look:     %s groups describe g1 --daemon %s\n", program, bootstrap)
	}
	if cfg.HTTP != "" && !strings.HasSuffix(cfg.HTTP, ":0") {
		prefix := "http://"
		if cfg.HTTPAccess.Cert != "" {
			prefix = "https://"
		}
		if strings.HasPrefix(cfg.HTTP, ":") {
			prefix += "localhost"
		}
		fmt.Fprintf(&b, "  browse:   %s%s/\n", prefix, cfg.HTTP)
	}
	if cfg.TLS.Cert != "" || cfg.HTTPAccess.TokenFile != "" || cfg.HTTPAccess.Cert != "" {
		b.WriteString("Add the TLS settings or the token that this daemon requires.\n")
	}
	b.WriteString("Ctrl-C stops the daemon.\n\n")
	return b.String()
}
