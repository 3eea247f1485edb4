package gateway

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func bearer(claims string) string {
	return "n,,\x01auth=Bearer e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".\x01\x01"
}

var firstMessages = []struct{ mechanism, message, want string }{
	{"PLAIN", "\x00alice\x00secret", "alice"},
	{"PLAIN", "n,,n=alice,r=x", ""},
	{"SCRAM-SHA-256", "n,,n=alice,r=x", "alice"},
	{"SCRAM-SHA-512", "n,a=CN=3Da=2Cb,n=CN=3Da=2Cb,r=x,n=bob", "CN=a,b"},
	{"SCRAM-SHA-256", "n,,m=x,n=alice,r=x", "alice"},
	{"OAUTHBEARER", bearer(`{"sub":"alice","SUB":"bob"}`), "alice"},
	{"OAUTHBEARER", bearer(`{"sub":7}`), ""},
	{"OAUTHBEARER", "n,,\x01auth=Bearer opaque\x01x=,n=bob.e30.\x01\x01", ""},
}

func TestPrincipalIsThatOfTheFirstMessage(t *testing.T) {
	for _, c := range firstMessages {
		var p loginPrincipal
		p.observe(&kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"}) // the gateway refuses it
		p.observe(&kmsg.SASLHandshakeRequest{Mechanism: c.mechanism})
		p.observe(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(c.message)})
		p.observe(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		p.observe(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00bob\x00guess")})
		require.Equal(t, c.want, p.name, "%q", c.message)
	}
}

func FuzzPrincipal(f *testing.F) {
	for _, c := range firstMessages {
		f.Add(c.message)
	}
	f.Fuzz(func(t *testing.T, message string) {
		for _, mechanism := range passedMechanisms {
			p := loginPrincipal{mechanism: mechanism}
			p.observe(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)})
			require.LessOrEqual(t, len(p.name), maxPrincipal)
		}
	})
}
