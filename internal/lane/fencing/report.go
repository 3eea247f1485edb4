package fencing

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/raftstore"
)

// reportPause follows a report that has failed. Meanwhile a leader that needs the runs collects them.
const reportPause = 250 * time.Millisecond

var (
	// opReport brings runs to the node that the sender takes for the leader.
	opReport = admin.Op[reportRequest, reportResponse]{Name: "lane-report", Place: admin.Receiver}
	// opRuns asks a daemon for [mark.Ledger.List].
	opRuns = admin.Op[runsRequest, runsResponse]{Name: "lane-runs", Place: admin.EarlyReceiver}
)

type reportRequest struct {
	Runs []byte `json:"runs,omitempty"`
}

type reportResponse struct {
	Term uint64 `json:"term,omitempty"`
}

type runsRequest struct {
	Term   uint64 `json:"term,omitempty"`
	Recall bool   `json:"recall,omitempty"`
	After  uint64 `json:"after,omitempty"`
}

type runsResponse struct {
	Runs   []byte        `json:"runs,omitempty"`
	Next   uint64        `json:"next,omitempty"`
	Covers time.Duration `json:"covers,omitempty"`
}

func (svc *Service) wake() {
	select {
	case svc.due <- struct{}{}:
	default:
	}
}

// Run reports the runs of this daemon until ctx ends. One report is in flight at a time, so under load each has the runs of many responses.
func (svc *Service) Run(ctx context.Context) {
	var line admin.Line
	defer line.Close()
	defer svc.collector.close()
	for {
		svc.mu.Lock()
		runs := svc.ledger.Take(listBytes)
		svc.mu.Unlock()
		if runs == nil {
			select {
			case <-svc.due:
				continue
			case <-ctx.Done():
				return
			}
		}
		term, err := svc.report(ctx, &line, runs)
		svc.mu.Lock()
		// A deposed leader may not know yet that it is. Its successor has collected the runs up to some time, and relies on reports since.
		reported := err == nil && term >= svc.term
		if reported {
			svc.ledger.Reported()
		}
		svc.mu.Unlock()
		if !reported && !await.Sleep(ctx, reportPause) {
			return
		}
	}
}

// report sends runs to the leader, and returns its term.
func (svc *Service) report(ctx context.Context, line *admin.Line, runs []mark.Run) (term uint64, err error) {
	switch leader := svc.cfg.Leader(); {
	case !svc.node.Clustered() || leader == svc.node.ID():
		return svc.cfg.Machine().LanesServed(event.LanesServed{Runs: append([]mark.Run(nil), runs...)}) // the machine reorders them
	case leader == 0:
		return 0, raftstore.ErrNotLeader
	default:
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		r, err := opReport.Along(ctx, line, svc.node.ClientOf(leader), reportRequest{mark.AppendRuns(nil, runs)})
		return r.Term, err
	}
}

func (svc *Service) serveReport(_ context.Context, req reportRequest) (reportResponse, error) {
	runs, err := mark.ReadRuns(req.Runs)
	if err != nil {
		return reportResponse{}, admin.ErrMalformed
	}
	term, err := svc.cfg.Machine().LanesServed(event.LanesServed{Runs: runs})
	return reportResponse{term}, err
}

func (svc *Service) serveRuns(_ context.Context, req runsRequest) (runsResponse, error) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	svc.term = max(svc.term, req.Term)
	runs, next := svc.ledger.List(req.Recall, req.After, listBytes)
	return runsResponse{mark.AppendRuns(nil, runs), next, svc.ledger.Covers(time.Now())}, nil
}
