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

	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
)

// tokens caches the delegation tokens (KIP-48) with which the daemon logs in clients that have only a certificate: one for each Kafka
// user, in memory only. A token is replaced when half its lifetime has passed.
type tokens struct {
	srv    *Server
	sha512 atomic.Bool // the brokers accept only SCRAM-SHA-512

	mu     sync.Mutex
	byUser map[string]*userToken
}

// maxTokenUsers bounds the users with a cached token. A full cache is cleared.
const maxTokenUsers = 10_000

// userToken is the cache entry of one user.
type userToken struct {
	user string

	mu       sync.Mutex // held during CreateDelegationToken if there is no valid token
	token    *token
	renewing bool      // the next token is being created in the background
	refused  error     // why the last CreateDelegationToken failed
	until    time.Time // no new attempt before this time
}

// token is immutable.
type token struct {
	id, secret string
	createdAt  time.Time
	lifetime   time.Duration
}

func (t *token) valid(now time.Time) bool        { return t != nil && now.Sub(t.createdAt) < t.lifetime }
func (t *token) needsRenewal(now time.Time) bool { return now.Sub(t.createdAt) >= t.lifetime/2 }

// get returns a valid token for a user, and creates one if needed.
func (t *tokens) get(user string) (*token, error) {
	h := t.userToken(user)
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if !h.token.valid(now) {
		if now.Before(h.until) {
			return nil, h.refused
		}
		h.token, h.refused = t.create(user)
		if h.refused != nil {
			h.until = time.Now().Add(aclcache.DenialTTL)
		}
		return h.token, h.refused
	}
	if h.token.needsRenewal(now) && !h.renewing && !now.Before(h.until) {
		h.renewing = true
		t.srv.done.Go(func() { t.renew(h) })
	}
	return h.token, nil
}

// renew creates the next token while the current one is still valid.
func (t *tokens) renew(h *userToken) {
	next, err := t.create(h.user)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renewing = false
	if err != nil {
		h.until = time.Now().Add(renewalPause)
		t.srv.log.Warn("cannot renew a delegation token; the current one is used until it expires", zap.String("user", h.user), zap.Error(err))
		return
	}
	h.token = next
}

// renewalPause is the backoff after a failed renewal.
const renewalPause = 10 * time.Second

// forget drops a token that the brokers no longer accept.
func (t *tokens) forget(user string, old *token) {
	h := t.userToken(user)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.token == old {
		h.token, h.until = nil, time.Time{}
	}
}

func (t *tokens) userToken(user string) *userToken {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.byUser[user]
	if h == nil {
		if t.byUser == nil || len(t.byUser) >= maxTokenUsers {
			t.byUser = make(map[string]*userToken)
		}
		h = &userToken{user: user}
		t.byUser[user] = h
	}
	return h
}

// create has Kafka create a token that is owned by user (KIP-373).
func (t *tokens) create(user string) (*token, error) {
	ctx, cancel := context.WithTimeout(t.srv.ctx, t.srv.dir.metadata.Patience(tokenTimeout))
	defer cancel()
	kind := "User"
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.OwnerPrincipalType = &kind
	req.OwnerPrincipalName = &user
	req.MaxLifetimeMillis = -1
	created := time.Now()
	resp, err := req.RequestWith(ctx, t.srv.dir.metadata.Client())
	if err == nil {
		err = tokenError(user, resp)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot create a delegation token for User:%s: %w", user, err)
	}
	lifetime := time.Duration(resp.ExpiryTimestamp-resp.IssueTimestamp) * time.Millisecond
	return &token{id: resp.TokenID, secret: base64.StdEncoding.EncodeToString(resp.HMAC), createdAt: created, lifetime: lifetime}, nil
}

// tokenError explains a response without a token, or with a token of another owner.
func tokenError(user string, resp *kmsg.CreateDelegationTokenResponse) error {
	switch resp.ErrorCode {
	case 0:
	case kerr.DelegationTokenAuthorizationFailed.Code:
		return fmt.Errorf("the daemon's Kafka user lacks an ACL for CREATE_TOKENS on the resource User:%s of the type USER", user)
	case kerr.DelegationTokenAuthDisabled.Code:
		return errNoTokens
	default:
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	if resp.PrincipalName != user { // a broker without KIP-373 creates one for the daemon's own user
		return errors.New("the brokers cannot create tokens for other users: that requires Kafka 3.3 or later")
	}
	return nil
}

var errNoTokens = errors.New("delegation tokens are disabled: set delegation.token.secret.key, to the same value on all brokers")
