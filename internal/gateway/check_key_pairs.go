package gateway

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// keyPairs connects with each of the clients' key pairs, and to each broker, but not in every combination.
func (c *checker) keyPairs(ctx context.Context, d *Directory, table *kafka.Table) {
	pairs, problems := c.cfg.KeyPairs.List()
	for _, err := range problems {
		c.bad("A client's key pair cannot be used: %v.", err)
	}
	if len(pairs) == 0 {
		c.bad("There is no usable key pair for any client: put NAME.crt and NAME.key into the directory of --kafka-tls-client-pairs.")
		return
	}
	ids := table.AllIDs()
	if len(ids) == 0 {
		return
	}
	dialer := dials{dir: d, timeout: checkTimeout}
	for i := range max(len(pairs), len(ids)) {
		pair, id := pairs[i%len(pairs)], ids[i%len(ids)]
		nc, err := dialer.connect(ctx, table.Broker(id).Addr, pair)
		if err != nil {
			c.bad("Clients with the subject %q cannot reach broker %d: %v.", pair.Subject, id, err)
			continue
		}
		_ = nc.Close() // the dial only tested the pair
		c.good("Broker %d accepts the key pair of %q, which expires at %s.", id, pair.Subject, pair.Leaf.NotAfter.Format(time.RFC3339))
	}
}
