package fencing

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

const (
	// claimTimeout is how long a fetch waits for the leader's verdict. It covers an election.
	claimTimeout = 3 * time.Second
	// maxClaims bounds a request. All claims of a fetch have one client id, and each takes at most some 400 bytes beside it.
	maxClaims = 1000
)

// Admit decides the lanes of a Fetch request. It asks the leader about those that the connection begins, or in which it seeks forward.
func (svc *Service) Admit(ctx context.Context, tracks *mark.Tracks, fetches []mark.Fetch) {
	var claims []mark.Claim
	var claimed []*mark.Fetch
	cutOff, now := svc.cfg.CutOff(), time.Now()
	svc.mu.Lock()
	for i := range fetches {
		f := &fetches[i]
		f.Track, f.Admission = tracks.Of(svc.ledger, &f.Reader), mark.Refused
		if f.Track.Admits(f.Offset, cutOff, now) {
			f.Admission = mark.Admitted
		} else if c, due := f.Track.Claim(f.Offset, now); due {
			f.Admission = mark.Undecided
			claims, claimed = append(claims, c), append(claimed, f)
		}
	}
	svc.mu.Unlock()
	if claims == nil {
		return
	}
	verdicts := svc.claim(ctx, claims, cutOff)
	now = time.Now()
	svc.mu.Lock()
	defer svc.mu.Unlock()
	for i, v := range verdicts {
		f := claimed[i]
		f.Track.Decided(f.Offset, v, now)
		f.Admission = mark.Refused
		if v.Admitted {
			f.Admission = mark.Admitted
		}
	}
}

// claim returns the verdicts on some claims. They end early if the leader does not respond.
func (svc *Service) claim(ctx context.Context, claims []mark.Claim, cutOff bool) (verdicts []mark.Verdict) {
	if svc.node.ClusterVersion() < version.V2 { // the leader may not know the request, and has lifted the fence if it does
		for i := range claims {
			verdicts = append(verdicts, mark.Unasked(claims[i].Offset))
		}
		return verdicts
	}
	if cutOff && svc.cfg.Leader() == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	for len(verdicts) < len(claims) {
		part := claims[len(verdicts):min(len(claims), len(verdicts)+maxClaims)]
		r, err := opClaim.AtLeader(ctx, svc.cfg.Admin, claimRequest{mark.AppendClaims(nil, part)})
		if err != nil || len(r.Verdicts) != len(part) {
			break
		}
		for _, v := range r.Verdicts {
			verdicts = append(verdicts, mark.Verdict(v))
		}
	}
	return verdicts
}

// Note takes the outcomes of a Fetch request, before its response is sent.
func (svc *Service) Note(fetches []mark.Fetch) {
	news, now := false, time.Now()
	svc.mu.Lock()
	for i := range fetches {
		news = fetches[i].Note(now) || news
	}
	svc.mu.Unlock()
	if news {
		svc.wake()
	}
}

// Close ends the tracks of a connection.
func (svc *Service) Close(tracks *mark.Tracks) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	tracks.Close()
}

// opIdle asks for [mark.Ledger.Idle] of the readers of some claims.
var opIdle = admin.Op[claimRequest, idleResponse]{Name: "lane-idle", Place: admin.EarlyReceiver}

type idleResponse struct {
	Idle []time.Duration `json:"idle,omitempty"`
}

func (svc *Service) serveIdle(_ context.Context, req claimRequest) (r idleResponse, err error) {
	claims, err := mark.ReadClaims(req.Claims)
	if err != nil {
		return r, admin.ErrMalformed
	}
	now := time.Now()
	svc.mu.Lock()
	defer svc.mu.Unlock()
	for i := range claims {
		r.Idle = append(r.Idle, svc.ledger.Idle(claims[i].Reader, now))
	}
	return r, nil
}
