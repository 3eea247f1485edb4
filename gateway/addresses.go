package gateway

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// An operator's command asks the client port for the daemon's other ports with an ApiVersions request, because that needs no login.
// The request has this software name, and the response has the answer in this tagged field. No other client is sent the field.
const (
	addressesSoftware = "coordinatord-addresses"
	addressesTag      = 10001
)

func (d *Directory) addressesResponse(req *kmsg.ApiVersionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	resp.UnknownTags.Set(addressesTag, d.cfg.Addresses())
	return resp
}

// AskAddresses returns the [DirectoryConfig.Addresses] of the daemon whose client port is at addr, within 5 s. Of security only TLS is used.
func AskAddresses(ctx context.Context, addr string, security Security) (answer []byte, err error) {
	conn, err := dialToAsk(ctx, security, addr, kafka.Security(security).TLSConfig())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, addressesSoftware, kafka.SoftwareVersion
	resp, err := exchangeVersions(conn, req)
	if err != nil {
		return nil, err
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == addressesTag {
			answer = value
		}
	})
	if answer == nil {
		return nil, ErrNoAddresses
	}
	return answer, nil
}

// ErrNoAddresses says that a port speaks Kafka's protocol, but has no answer for [AskAddresses].
var ErrNoAddresses = errors.New("it is a Kafka broker, or a daemon of an older release")
