package gateway

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// ErrNoVersions means that no broker's API versions are known yet. A client that is offered only the daemon's own APIs would conclude
// that Metadata and Fetch do not exist and give up, so it is better to send no response.
var ErrNoVersions = errors.New("the brokers' API versions are not known yet")

// EditAPIVersions turns the body of a broker's ApiVersions response into the one for the client. broker is the id of the broker that
// the port proxies, -1 for the bootstrap port.
// Features and the daemon's own APIs are the same on every port; forwarded APIs have that broker's versions. If the
// broker did not support the request's version, its response is encoded as version 0 (KIP-511), and so is the result.
func (d *Directory) EditAPIVersions(requestVersion int16, body []byte, broker int32) ([]byte, error) {
	if len(body) < 2 {
		return nil, errors.New("the ApiVersions response is shorter than its error code")
	}
	code := int16(binary.BigEndian.Uint16(body))
	if code == errcode.UnsupportedVersion {
		requestVersion = 0
	}
	if requestVersion < 0 || requestVersion > wire.APIVersionsMax {
		return nil, fmt.Errorf("unsupported ApiVersions version %d", requestVersion)
	}
	// The cache keeps the decoded response, whose tags would point into the caller's buffer.
	resp, err := kafka.DecodeAPIVersions(requestVersion, bytes.Clone(body))
	if err != nil {
		return nil, err
	}
	switch {
	case code == errcode.UnsupportedVersion:
		return d.unsupportedVersionResponse(resp), nil
	case code != 0:
		return body, nil // An error has no list to edit.
	}
	if broker >= 0 {
		d.metadata.NoteVersions(broker, resp)
	}
	return d.clientVersions(requestVersion, resp).AppendTo(nil), nil
}

// APIVersions builds the body of an ApiVersions response from the cached versions of the port's broker, or else from those that all
// known brokers have in common. It returns ErrNoVersions if none are cached.
func (d *Directory) APIVersions(requestVersion int16, broker int32) ([]byte, error) {
	if requestVersion < 0 || requestVersion > wire.APIVersionsMax {
		return nil, fmt.Errorf("unsupported ApiVersions version %d", requestVersion)
	}
	resp := d.metadata.Versions(broker)
	if resp == nil {
		return nil, ErrNoVersions
	}
	return d.clientVersions(requestVersion, resp).AppendTo(nil), nil
}

// maxForwardedVersion returns the newest version of a forwarded API that clients of a broker's port may use.
func (d *Directory) maxForwardedVersion(key int16, broker int32) (int16, error) {
	resp := d.metadata.Versions(broker)
	if resp == nil {
		return 0, ErrNoVersions
	}
	for _, k := range resp.ApiKeys {
		if k.ApiKey != key {
			continue
		}
		if _, version, ok := d.forwardedVersions(key, k.MinVersion, k.MaxVersion); ok {
			return version, nil
		}
	}
	return 0, fmt.Errorf("broker %d supports no version of %s that the daemon forwards", broker, kmsg.NameForKey(key))
}

// UnsupportedAPIVersions returns the response to an ApiVersions request of a version that is too new: encoded as version 0, with
// UNSUPPORTED_VERSION and the versions of ApiVersions itself, so that the client can retry (KIP-511).
func (d *Directory) UnsupportedAPIVersions(broker int32) []byte {
	resp := d.metadata.Versions(broker)
	if resp == nil {
		resp = &kmsg.ApiVersionsResponse{}
	}
	return d.unsupportedVersionResponse(resp)
}

func (d *Directory) unsupportedVersionResponse(fromBroker *kmsg.ApiVersionsResponse) []byte {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = errcode.UnsupportedVersion
	key := kmsg.NewApiVersionsResponseApiKey()
	key.ApiKey, key.MaxVersion = keyAPIVersions, wire.APIVersionsMax
	for i := range fromBroker.ApiKeys {
		if k := &fromBroker.ApiKeys[i]; k.ApiKey == keyAPIVersions {
			key.MinVersion, key.MaxVersion = k.MinVersion, min(k.MaxVersion, key.MaxVersion)
		}
	}
	resp.ApiKeys = append(resp.ApiKeys, key)
	return resp.AppendTo(nil)
}

// clientVersions returns the response for clients. It does not modify fromBroker.
func (d *Directory) clientVersions(version int16, fromBroker *kmsg.ApiVersionsResponse) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	resp.ThrottleMillis = fromBroker.ThrottleMillis
	resp.ZkMigrationReady = fromBroker.ZkMigrationReady
	resp.UnknownTags = fromBroker.UnknownTags
	for _, key := range fromBroker.ApiKeys { // A copy of each, with its tags.
		var ok bool
		key.MinVersion, key.MaxVersion, ok = d.forwardedVersions(key.ApiKey, key.MinVersion, key.MaxVersion)
		if ok {
			resp.ApiKeys = append(resp.ApiKeys, key)
		}
	}
	transactionVersion := d.transactionLevel()
	consumerProtocol := d.offersConsumerProtocol()
	streamsProtocol := d.offersStreamsProtocol()
	for _, own := range wire.OwnKeys() {
		if isConsumerKey(own.Key) && !consumerProtocol || isStreamsKey(own.Key) && !streamsProtocol {
			continue
		}
		if own.Key == int16(kmsg.FindCoordinator) {
			own.Max = d.newestLookup(own.Max, fromBroker)
		}
		if own.Key == int16(kmsg.OffsetCommit) || own.Key == int16(kmsg.OffsetFetch) {
			own.Max = d.newestOffsets(own.Max)
		}
		if own.Key == keyTxnOffsetCommit {
			own.Max = newestTxnCommit(transactionVersion)
			if own.Max < 0 {
				continue
			}
		}
		key := kmsg.NewApiVersionsResponseApiKey()
		key.ApiKey = own.Key
		key.MinVersion = own.Min
		key.MaxVersion = own.Max
		resp.ApiKeys = append(resp.ApiKeys, key)
	}
	slices.SortFunc(resp.ApiKeys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) })
	if version >= 3 {
		d.setFeatures(resp, fromBroker, max(transactionVersion, 1)) // only TxnOffsetCommit involves the daemon, so transactions are always offered
		if consumerProtocol {
			addOwnFeature(resp, featureGroup)
		}
		if streamsProtocol {
			addOwnFeature(resp, featureStreams)
		}
	}
	return resp
}

// followsBrokers reports whether old brokers lower the newest version of one of the daemon's own APIs.
func followsBrokers(key int16) bool {
	return key == keyFindCoordinator || key == int16(kmsg.OffsetCommit) || key == int16(kmsg.OffsetFetch)
}

// newestLookup returns the newest version of FindCoordinator, up to the daemon's own, that all brokers have. A lookup of a transaction's
// coordinator is forwarded as it is, and may go to any of them.
func (d *Directory) newestLookup(own int16, fromBroker *kmsg.ApiVersionsResponse) int16 {
	for _, resp := range append(slices.Clip(d.metadata.AllVersions()), fromBroker) {
		for _, k := range resp.ApiKeys {
			if k.ApiKey == int16(kmsg.FindCoordinator) {
				own = min(own, k.MaxVersion)
			}
		}
	}
	return own
}

// newestOffsets returns the newest version of OffsetCommit and OffsetFetch. Kafka 2.8 and 3.0 show clients topic ids, but cannot look
// one up for the daemon.
func (d *Directory) newestOffsets(own int16) int16 {
	const showsIDs, looksUpIDs = 10, 12 // versions of Metadata
	if v := d.metadata.MaxVersion(keyMetadata, -1); showsIDs <= v && v < looksUpIDs {
		return min(messages.CommitTopicIDs, messages.FetchTopicIDs) - 1
	}
	return own
}

// apiVersions responds from the cache. The request is forwarded only while the cache is empty.
func (u *upstream) apiVersions(h wire.Header, body []byte) (wire.Verdict, error) {
	if h.Version < 0 || h.Version > wire.APIVersionsMax {
		return wire.Verdict{Body: u.srv.dir.UnsupportedAPIVersions(u.broker)}, nil
	}
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ApiVersionsRequest)
	if req.Version >= 3 && (!validSoftwareName(req.ClientSoftwareName) || !validSoftwareName(req.ClientSoftwareVersion)) {
		resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
		resp.ErrorCode = errcode.InvalidRequest
		return wire.Verdict{Resp: resp}, nil
	}
	if req.ClientSoftwareName == addressesSoftware && u.srv.dir.cfg.Addresses != nil { // a command that looks for the daemons
		return wire.Verdict{Resp: u.srv.dir.addressesResponse(req)}, nil
	}
	u.client.Identify(req)
	u.toldTxnLevel = u.srv.dir.transactionLevel()
	if resp := u.misdirected(req); resp != nil {
		return wire.Verdict{Resp: resp}, nil
	}
	encoded, err := u.srv.dir.APIVersions(h.Version, u.broker)
	if errors.Is(err, ErrNoVersions) {
		return wire.Verdict{Pass: true}, nil
	}
	u.noteSoftware(h.ClientID, req)
	return wire.Verdict{Body: encoded}, err
}

// validSoftwareName reports whether s is a valid software name or version: letters and digits, with '-' and '.' only between them
// (KIP-511).
func validSoftwareName(s string) bool {
	isAlphanumeric := func(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
	if s == "" || !isAlphanumeric(s[0]) || !isAlphanumeric(s[len(s)-1]) {
		return false
	}
	for i := range len(s) {
		if !isAlphanumeric(s[i]) && s[i] != '-' && s[i] != '.' {
			return false
		}
	}
	return true
}

// misdirected returns the error response for a client that expects another cluster or broker (KIP-1242), or else nil.
func (u *upstream) misdirected(req *kmsg.ApiVersionsRequest) kmsg.Response {
	if req.Version < 5 || req.ClusterID == nil && req.NodeID == -1 {
		return nil
	}
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	table := u.srv.dir.metadata.Table()
	clusterID := table.ClusterID()
	switch {
	case req.ClusterID == nil || req.NodeID == -1:
		resp.ErrorCode = errcode.InvalidRequest
	case clusterID != "" && *req.ClusterID != clusterID, u.broker >= 0 && req.NodeID != u.broker && !table.IsAlias(req.NodeID, u.broker):
		resp.ErrorCode = errcode.RebootstrapRequired
	default:
		return nil
	}
	return resp
}

func (u *upstream) editAPIVersions(s wire.Slot, body []byte) ([]byte, error) {
	return u.srv.dir.EditAPIVersions(s.Version, body, u.connectedBroker())
}
