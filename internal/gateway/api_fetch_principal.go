package gateway

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loginPrincipal is the user whose quota and ACLs by host apply to a connection. Kafka has no request that returns it, so it is read from the first
// message of the first login. The broker closes the connection unless it accepts that login, and refuses a later one as another user.
// Any other message could carry a name that the broker has not verified.
type loginPrincipal struct {
	mechanism string
	final     bool
	name      string // empty: not known
	byToken   bool   // Kafka takes the user from a token, so name may be another
}

// maxPrincipal bounds the length of a name that is kept.
const maxPrincipal = 1024

// observe reads a SaslHandshake or SaslAuthenticate request.
func (p *loginPrincipal) observe(msg kmsg.Request) {
	switch req := msg.(type) {
	case *kmsg.SASLHandshakeRequest:
		if p.mechanism == "" && isPassedMechanism(req.Mechanism) {
			p.mechanism = strings.Clone(req.Mechanism)
		}
	case *kmsg.SASLAuthenticateRequest:
		if !p.final {
			name := principalIn(p.mechanism, string(req.SASLAuthBytes))
			p.name, p.final = strings.Clone(name[:min(len(name), maxPrincipal)]), true
			p.byToken = p.mechanism == "OAUTHBEARER" || p.mechanism != "PLAIN" && strings.Contains(string(req.SASLAuthBytes), ",tokenauth=")
		}
	}
}

var scramEscapes = strings.NewReplacer("=2C", ",", "=3D", "=")

// principalIn returns the name in a mechanism's first message, or "".
func principalIn(mechanism, message string) string {
	switch mechanism {
	case "PLAIN": // RFC 4616: authorization id, name, password
		if fields := strings.SplitN(message, "\x00", 3); len(fields) == 3 {
			return fields[1]
		}
	case "SCRAM-SHA-256", "SCRAM-SHA-512": // RFC 5802: binding flag, authorization id, [m=extension,] n=name, r=nonce
		fields := strings.SplitN(message, ",", 5)
		for i := 2; i < min(len(fields), 4); i++ {
			if name, ok := strings.CutPrefix(fields[i], "n="); ok {
				return scramEscapes.Replace(name)
			}
		}
	case "OAUTHBEARER": // RFC 7628
		_, auth, _ := strings.Cut(message, "\x01auth=")
		auth, _, _ = strings.Cut(auth, "\x01")
		return subjectOf(auth)
	}
	return ""
}

// subjectOf returns the claim "sub" of a JWT, which is Kafka's default for the principal, or "".
func subjectOf(token string) string {
	parts := strings.SplitN(token, ".", 3)
	if len(parts) != 3 {
		return ""
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	var claims map[string]any // a struct would match "SUB" too
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return ""
	}
	subject, _ := claims["sub"].(string)
	return subject
}
