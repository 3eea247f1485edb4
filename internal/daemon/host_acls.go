package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/auth/hostacl"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// watchHostACLs begins to follow the ACLs that name a host. It fails only if Kafka refuses to show them.
func (p *process) watchHostACLs(ctx context.Context, kafkaReachable bool) error {
	if p.cfg.AssumeNoHostACLs {
		return nil
	}
	p.hostACLs = hostacl.NewWatcher(p.directory, p.log.Named("gateway"))
	if kafkaReachable {
		ctx, cancel := context.WithTimeout(ctx, p.directory.Patience(kafkaTimeout))
		defer cancel()
		if err := p.hostACLs.Refresh(ctx); errors.Is(err, hostacl.ErrForbidden) {
			return err
		}
	}
	p.workers.Go(func() { p.hostACLs.Run(p.ctx) })
	return nil
}

// CheckHostACLs returns what keeps the daemon from enforcing the ACLs that name a host, and notes on those that it enforces. It leaves an
// invalid configuration and an unreachable Kafka to [Check].
func CheckHostACLs(ctx context.Context, cfg *Config) (wrong, notes []gateway.Finding) {
	client, err := cfg.ownClient()
	if err != nil {
		return nil, nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	acls, err := kafka.ReadACLs(ctx, client)
	byHost := hostacl.NamingHosts(acls)
	switch {
	case errors.Is(err, kafka.ErrACLsWithheld) && !cfg.AssumeNoHostACLs:
		return []gateway.Finding{{Text: fmt.Sprintf("The daemon will not start: %v.", hostacl.ErrForbidden)}}, nil
	case len(byHost) == 0:
		return nil, nil
	case cfg.AssumeNoHostACLs:
		return []gateway.Finding{{Text: fmt.Sprintf("Clients can get around the ACLs that name a host (%d), such as %q: remove --%s.", len(byHost), byHost[0], hostacl.Flag)}}, nil
	}
	if slices.ContainsFunc(byHost, func(a kafka.ACL) bool { return !a.Deny }) {
		if may, err := (migrate.Client{Client: client}).MayJoin(ctx, hostacl.AddressGroups+"check"); err == nil && !may {
			wrong = []gateway.Finding{{Text: fmt.Sprintf("Clients will be refused: %v.", hostacl.ErrOwnAddress)}}
		}
	}
	return wrong, []gateway.Finding{{Text: fmt.Sprintf("Some ACLs name a host (%d), such as %q. Kafka sees the daemon's address, so the daemon refuses "+
		"each client that has fewer rights at its own.", len(byHost), byHost[0])}}
}
