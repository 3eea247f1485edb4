package gateway

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// A broker learns a client's software from ApiVersions (KIP-511), for its metrics and to match telemetry subscriptions (KIP-714). The
// gateway answers that request itself, so it repeats the name at the start of each connection that it opens for the client. That is
// the one place where a broker accepts it with or without SASL.

const (
	// versionWithSoftware is the first ApiVersions that names the software.
	versionWithSoftware = 3
	// maxSoftwareBytes bounds what a connection keeps of the name and the version.
	maxSoftwareBytes = 1024
)

// introduction is the ApiVersions request with which a client's broker connections begin.
type introduction struct {
	frame  []byte // nil: the client has named no software
	unread bool   // the next response on the connection is the one to frame
}

// introductionSlot has a correlation id that the gateway's other requests, which count up from 1, do not have.
var introductionSlot = wire.Slot{Key: keyAPIVersions, Version: versionWithSoftware, Corr: -1}

// noteSoftware keeps the software of a valid request that the gateway answers itself.
func (u *upstream) noteSoftware(clientID string, req *kmsg.ApiVersionsRequest) {
	if req.Version < versionWithSoftware || len(req.ClientSoftwareName)+len(req.ClientSoftwareVersion) > maxSoftwareBytes ||
		u.srv.dir.metadata.MaxVersion(keyAPIVersions, u.broker) < versionWithSoftware {
		return
	}
	named := &kmsg.ApiVersionsRequest{
		Version: versionWithSoftware, ClientSoftwareName: req.ClientSoftwareName, ClientSoftwareVersion: req.ClientSoftwareVersion,
	}
	u.intro.frame = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, named, introductionSlot.Corr)
}

// introduce begins a new broker connection with the client's software. The request leaves together with the next one.
func (u *upstream) introduce() error {
	u.intro.unread = u.intro.frame != nil
	if !u.intro.unread {
		return nil
	}
	return u.wr.Write(u.intro.frame)
}

// awaitIntroduction reads the response now, on a connection without a request in flight. Otherwise, if no other response followed, its
// bytes would hide that the broker has closed the connection.
func (u *upstream) awaitIntroduction() error {
	if !u.intro.unread {
		return nil
	}
	u.readsInline = true
	defer func() { u.readsInline = false }()
	err := u.wr.Flush()
	if err == nil {
		err = u.skipIntroduction(u.srv.dir.metadata.Patience(kafka.RequestTimeout))
	}
	if err != nil {
		u.drop()
	}
	return err
}

// skipIntroduction discards the response, if it is still to come. A timeout of 0 sets no limit.
func (u *upstream) skipIntroduction(timeout time.Duration) error {
	if !u.intro.unread {
		return nil
	}
	size, err := u.awaitResponseStart(introductionSlot, timeout)
	if err != nil {
		return err
	}
	if size > maxLoginBytes {
		return fmt.Errorf("the broker's ApiVersions response has %d bytes, more than %d", size, maxLoginBytes)
	}
	u.intro.unread = false
	_, err = u.rd.ReadFull(nil, sizeLen+int(size))
	return err
}
