package daemon

import "github.com/coordinatord/coordinatord/internal/home/homes"

func (p *process) openHomes(registry *registry) (err error) {
	p.homes, err = homes.New(homes.Config{
		Directory:    p.directory,
		Logger:       p.log.Named("homes"),
		Metrics:      registry,
		Enabled:      p.adopts,
		Mirrors:      p.mirrorsAll,
		Upgraded:     func() bool { return p.allSupport(featureHomes) },
		Selected:     p.takes,
		QueryMembers: p.queryMembers,
		Limits:       settingsFollower{p}.limits,
		Starts:       p.startOffsets,
		Positions:    func() bool { return p.allSupport(featurePositions) },
	})
	return err
}
