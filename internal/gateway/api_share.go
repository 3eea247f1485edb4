package gateway

import "github.com/twmb/franz-go/pkg/kmsg"

// rewriteShareFetch replaces the endpoints, which a response has only after a change of leader.
func (d *Directory) rewriteShareFetch(version int16, body []byte) ([]byte, error) {
	return d.rewriteLeaderHints(int16(kmsg.ShareFetch), version, body)
}

// rewriteShareAcknowledge replaces the endpoints, which a response has only after a change of leader.
func (d *Directory) rewriteShareAcknowledge(version int16, body []byte) ([]byte, error) {
	return d.rewriteLeaderHints(int16(kmsg.ShareAcknowledge), version, body)
}
