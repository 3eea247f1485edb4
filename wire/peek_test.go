package wire

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// peekingUp inspects the requests whose body has the word "look".
type peekingUp struct{ *fakeUp }

func (peekingUp) Route(Header) (Route, error)         { return Peek, nil }
func (peekingUp) Inspects(_ Header, body []byte) bool { return bytes.Contains(body, []byte("look")) }

func TestPeekSelectsRequestsByContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up, cfg := newFakeUp(), Config{}.Defaults()
		client, server := memoryPair(t)
		r := &rig{t: t, nc: client, conn: newTestConn(&cfg, server, 3, peekingUp{up}, nil)}
		go func() { _ = r.conn.Run() }()
		defer r.conn.Close()
		fetch := func(corr int32, text string) []byte {
			req := &kmsg.FetchRequest{Version: 12}
			req.UnknownTags.Set(99, []byte(text))
			return request(corr, req)
		}
		plain, inspected, large := fetch(1, "rack"), fetch(2, "look"), fetch(3, "look"+strings.Repeat("-", bufSize))
		r.write(plain, inspected[:len(inspected)-3])
		up.expectFlushed(t, plain) // the word in a later request does not count
		r.write(inspected[len(inspected)-3:], large)
		up.release <- struct{}{}
		up.release <- struct{}{}
		r.expect(1, 2, 3)
		up.expectFlushed(t, append(plain, large...))
	})
}
