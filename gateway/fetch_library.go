package gateway

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

// kafkaJSFetch is the highest Fetch version of kafkajs.
const kafkaJSFetch = 11

// knowsLibrary reports whether a Fetch request comes from a library whose habits the daemon knows. kafkajs and kafka-python do not name
// themselves on each connection.
func (u *upstream) knowsLibrary(h wire.Header) bool {
	traits := u.traits.Load()
	return traits.refresh != lane.RefreshUnknown || u.libraryOf(h.ClientID, kmsg.Fetch, h.Version) != nil ||
		traits == unnamedClient && h.Version == kafkaJSFetch || strings.HasPrefix(h.ClientID, "kafka-python-")
}
