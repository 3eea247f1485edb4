package gateway

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// The command-line tools discover a daemon's other ports through its client port, with an ApiVersions request because that needs no
// login. The request has this software name, and the response has the addresses in this tagged field. No other client is sent the field.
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
func AskAddresses(ctx context.Context, addr string, security Security) (encoded []byte, err error) {
	conn, err := dialForCheck(ctx, security, addr, kafka.Security(security).TLSConfig())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, addressesSoftware, kafka.SoftwareVersion
	resp, err := roundTripVersions(conn, req)
	if err != nil {
		return nil, err
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == addressesTag {
			encoded = value
		}
	})
	if encoded == nil {
		return nil, ErrNoAddresses
	}
	return encoded, nil
}

// ErrNoAddresses means that a port speaks Kafka's protocol, but its response to [AskAddresses] has no addresses.
var ErrNoAddresses = errors.New("the server is a Kafka broker, or a daemon of an older release")
