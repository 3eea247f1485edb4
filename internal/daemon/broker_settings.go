package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// settingsFile caches the brokers' group settings. Without it, a start while Kafka is down would refuse members.
	settingsFile = "broker-settings.json"

	settingsInterval = time.Minute
	settingsRetry    = 5 * time.Second
	// firstSettingsWait bounds the delay of a start by a broker that does not respond.
	firstSettingsWait = time.Second
)

// readGroupSettings also reads the given keys.
func readGroupSettings(ctx context.Context, client *kgo.Client, keys ...string) (kafka.BrokerSettings, error) {
	for _, s := range setting.OfBrokers(new(group.Config)) {
		keys = append(keys, s.Key)
	}
	return kafka.ReadSettings(ctx, client, keys...)
}

// groupBeside returns the group settings that apply beside brokers.
func (c *Config) groupBeside(brokers kafka.BrokerSettings) *group.Config {
	g := c.Group
	setting.Follow(&g, c.Group, c.GivenSettings, brokers)
	return &g
}

// settingsFollower keeps the group settings at least as generous as the brokers'.
type settingsFollower struct{ p *process }

// load takes the settings of the previous run.
func (f settingsFollower) load() {
	var settings kafka.BrokerSettings
	data, err := os.ReadFile(filepath.Join(f.p.cfg.DataDir, settingsFile))
	if err == nil {
		err = json.Unmarshal(data, &settings)
	}
	if err == nil {
		f.apply(settings)
	} else if !errors.Is(err, fs.ErrNotExist) {
		f.p.log.Warn("cannot load the cache of the brokers' group settings", zap.Error(err))
	}
}

// start returns once the settings have been read, unless they are cached or that takes long.
func (f settingsFollower) start(reachable bool) {
	p, tried := f.p, make(chan struct{}, 1)
	p.workers.Go(func() {
		for more := true; more; {
			pause := settingsInterval
			if f.refresh() != nil {
				pause = settingsRetry
			}
			await.Signal(tried)
			more = await.Sleep(p.ctx, pause)
		}
	})
	if reachable && p.directory.GroupSettings() == nil {
		select {
		case <-tried:
		case <-time.After(firstSettingsWait):
		}
	}
}

// refresh keeps the last settings if the brokers reveal none.
func (f settingsFollower) refresh() error {
	p := f.p
	ctx, cancel := context.WithTimeout(p.ctx, p.directory.Patience(kafka.RequestTimeout))
	defer cancel()
	settings, err := readGroupSettings(ctx, p.directory.Client(), connlimit.TotalKey, connlimit.PerIPKey, connlimit.OverridesKey) // for guard members
	if len(settings) == 0 {
		return err
	}
	if !maps.EqualFunc(settings, p.directory.GroupSettings(), slices.Equal) {
		f.apply(settings)
		p.saveCaches(false)
	}
	return nil
}

func (f settingsFollower) apply(settings kafka.BrokerSettings) {
	p := f.p
	before := setting.OfBrokers(p.cfg.groupBeside(p.directory.GroupSettings()))
	p.loop.Load().Configure(func(g *group.Config) { setting.Follow(g, p.cfg.Group, p.cfg.GivenSettings, settings) })
	p.directory.SetGroupSettings(settings)
	for i, s := range setting.OfBrokers(p.cfg.groupBeside(settings)) {
		if s.Value.String() != before[i].Value.String() {
			p.log.Info("a group setting follows the brokers", zap.String("setting", s.Key), zap.Stringer("value", s.Value))
		}
	}
}

// encodeSettings returns the contents of settingsFile, or nil.
func encodeSettings(settings kafka.BrokerSettings) (data []byte) {
	if settings != nil {
		data, _ = json.Marshal(settings) // strings always encode
	}
	return data
}

// settingFindings lists the group settings in which the brokers differ from a configuration.
func settingFindings(ctx context.Context, client *kgo.Client, cfg *Config) (findings []gateway.Finding) {
	brokers, err := readGroupSettings(ctx, client)
	switch {
	case len(brokers) > 0:
	case err != nil:
		return []gateway.Finding{{Text: fmt.Sprintf("Cannot read the brokers' group settings: %v.", err)}}
	default:
		return []gateway.Finding{{Text: "The brokers hide their group settings, or the daemon's user lacks DESCRIBE_CONFIGS on the cluster. " +
			"If they allow more than Kafka's defaults, give the daemon the same values. Its offsets do not expire unless you set offsets.retention.minutes."}}
	}
	own := setting.OfBrokers(&cfg.Group)
	for i, s := range setting.OfBrokers(cfg.groupBeside(brokers)) {
		switch ours, theirs := s.Value.String(), strings.Join(brokers[s.Key], " or "); {
		case theirs == "":
		case ours != own[i].Value.String():
			findings = append(findings, gateway.Finding{OK: true, Text: fmt.Sprintf("The daemon follows the brokers' %s of %s.", s.Key, ours)})
		case !strings.EqualFold(theirs, ours):
			findings = append(findings, gateway.Finding{Text: fmt.Sprintf("%s is %s on the brokers, and %s on the daemon.", s.Key, theirs, ours)})
		}
	}
	return findings
}
