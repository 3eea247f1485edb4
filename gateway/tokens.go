package gateway

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// tokens are the delegation tokens (KIP-48) with which the daemon logs in clients that have nothing but a certificate: one for each of
// Kafka's users. They are in memory only. A token is renewed by another one when half its life has passed.
type tokens struct {
	srv  *Server
	long atomic.Bool // brokers want SCRAM-SHA-512

	mu sync.Mutex
	of map[string]*holder // by user
}

// maxHolders bounds the users whose tokens are remembered; beyond it all are asked for anew.
const maxHolders = 10_000

// holder is a user with the token.
type holder struct {
	user string

	mu      sync.Mutex // held while Kafka is asked and there is no token that serves
	token   *token
	asking  bool      // for the next one, in the background
	refused error     // Kafka's last word, if that was no token
	until   time.Time // it counts until then
}

// token never changes.
type token struct {
	id, secret string
	made       time.Time
	life       time.Duration
}

func (t *token) serves(now time.Time) bool       { return t != nil && now.Sub(t.made) < t.life }
func (t *token) needsRenewal(now time.Time) bool { return now.Sub(t.made) >= t.life/2 }

// get returns a token for a user, and asks Kafka for one if none serves.
func (t *tokens) get(user string) (*token, error) {
	h := t.holder(user)
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if !h.token.serves(now) {
		if now.Before(h.until) {
			return nil, h.refused
		}
		if h.token, h.refused = t.ask(user); h.refused != nil {
			h.until = time.Now().Add(deniedFor)
		}
		return h.token, h.refused
	}
	if h.token.needsRenewal(now) && !h.asking && !now.Before(h.until) {
		h.asking = true
		t.srv.done.Go(func() { t.renew(h) })
	}
	return h.token, nil
}

// renew gets the next token while the last one still serves.
func (t *tokens) renew(h *holder) {
	next, err := t.ask(h.user)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.asking = false; err != nil {
		h.until = time.Now().Add(renewalPause)
		t.srv.log.Warn("a delegation token could not be renewed; the last one serves until it ends", zap.String("user", h.user), zap.Error(err))
		return
	}
	h.token = next
}

// renewalPause is how long Kafka is left alone after it has not renewed a token.
const renewalPause = 10 * time.Second

// forget drops a token that the brokers do not take any more.
func (t *tokens) forget(user string, old *token) {
	h := t.holder(user)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.token == old {
		h.token, h.until = nil, time.Time{}
	}
}

func (t *tokens) holder(user string) *holder {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.of[user]
	if h == nil {
		if t.of == nil || len(t.of) >= maxHolders {
			t.of = make(map[string]*holder)
		}
		h = &holder{user: user}
		t.of[user] = h
	}
	return h
}

// ask has Kafka make a token that belongs to a user (KIP-373).
func (t *tokens) ask(user string) (*token, error) {
	ctx, cancel := context.WithTimeout(t.srv.ctx, tokenPatience)
	defer cancel()
	kind := "User"
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.OwnerPrincipalType, req.OwnerPrincipalName, req.MaxLifetimeMillis = &kind, &user, -1
	made := time.Now()
	resp, err := req.RequestWith(ctx, t.srv.dir.known.Client())
	if err == nil {
		err = tokenError(user, resp)
	}
	if err != nil {
		return nil, fmt.Errorf("no delegation token for User:%s: %w", user, err)
	}
	life := time.Duration(resp.ExpiryTimestamp-resp.IssueTimestamp) * time.Millisecond
	return &token{id: resp.TokenID, secret: base64.StdEncoding.EncodeToString(resp.HMAC), made: made, life: life}, nil
}

// tokenError says what is missing where Kafka has made no token, or one of somebody else.
func tokenError(user string, resp *kmsg.CreateDelegationTokenResponse) error {
	switch resp.ErrorCode {
	case 0:
	case kerr.DelegationTokenAuthorizationFailed.Code:
		return fmt.Errorf("the daemon's user at Kafka lacks the right CREATE_TOKENS on the resource User:%s of the type USER", user)
	case kerr.DelegationTokenAuthDisabled.Code:
		return errNoTokens
	default:
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	if resp.PrincipalName != user { // a broker that does not know of owners makes one for the daemon's own user
		return errors.New("the brokers cannot make tokens for others: that takes Kafka 3.3 or later")
	}
	return nil
}

var errNoTokens = errors.New("the brokers make none: set delegation.token.secret.key, to the same on all brokers")
