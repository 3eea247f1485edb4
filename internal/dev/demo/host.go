package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	coordinator "github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// host is a daemon and a fake Kafka in this process.
type host struct {
	bootstrap string
	http      string
	cancel    context.CancelFunc
	ended     chan struct{}
	err       error // why it ended; valid once ended is closed
}

// portTries is how often the start is attempted, because another process may take a free port before the daemon binds it.
const portTries = 5

func startHost(ctx context.Context, dir string, session time.Duration, log *zap.Logger) (*host, error) {
	var err error
	for range portTries {
		var h *host
		if h, err = tryHost(ctx, dir, session, log); err == nil || ctx.Err() != nil {
			return h, err
		}
	}
	return nil, err
}

func tryHost(ctx context.Context, dir string, session time.Duration, log *zap.Logger) (*host, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	cfg := daemon.DefaultConfig()
	cfg.DataDir = dir
	cfg.Listen, cfg.AdvertiseHost = "127.0.0.1:0", "127.0.0.1"
	cfg.BrokerPorts = daemon.PortRange{First: ports[0], Last: ports[0]}
	cfg.HTTP = fmt.Sprintf("127.0.0.1:%d", ports[1])
	cfg.StopTimeout = time.Second // only long-polling fetches are in flight then
	g := &cfg.Group
	g.MinSessionTimeout = session
	g.InitialRebalanceDelay = 0
	g.PlainJoin, g.AlignTimeout = coordinator.PlainTake, 10*time.Second
	g.RebalancePause = 2 * heartbeat
	kafka := fakekafka.Config{
		Brokers: 1, DefaultPartitions: 1,
		Topics: []fakekafka.TopicSpec{{Name: topic, Partitions: 1}, {Name: plainTopic, Partitions: 1}},
	}
	// The daemon lives until it is stopped: its members leave first, also when ctx has ended.
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	h := &host{http: cfg.HTTP, cancel: cancel, ended: make(chan struct{})}
	ready := make(chan string, 1)
	go func() {
		defer close(h.ended)
		h.err = dev.Run(life, cfg, kafka, log, func(bootstrap string) error {
			ready <- bootstrap
			return nil
		})
	}()
	select {
	case h.bootstrap = <-ready:
		return h, nil
	case <-h.ended:
		cancel()
		if h.err == nil {
			h.err = errors.New("it exited without an error")
		}
		return nil, fmt.Errorf("cannot start the daemon: %w", h.err)
	case <-ctx.Done():
		h.stop()
		return nil, context.Cause(ctx)
	}
}

func (h *host) stop() {
	h.cancel()
	<-h.ended
}

// committed returns the offset at which a plain client would resume.
func (h *host) committed(ctx context.Context) (int64, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(h.bootstrap))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	if err != nil {
		return 0, err
	}
	o, ok := offsets.Lookup(topic, 0)
	if !ok {
		return 0, errors.New("the group has no offset")
	}
	return o.At, o.Err
}

// freePorts returns unused loopback ports.
func freePorts(n int) ([]uint16, error) {
	var out []uint16
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("no port on loopback is free: %w", err)
		}
		defer func() { _ = l.Close() }()
		out = append(out, uint16(l.Addr().(*net.TCPAddr).Port))
	}
	return out, nil
}

// describe returns the daemon's description of the range group; nil while the group has no range member.
func (h *host) describe(ctx context.Context) (*httpapi.RangeGroup, error) {
	g, err := h.group(ctx)
	return g.Shared, err
}

// enableLanes does what coordinatord lanes enable does.
func (h *host) enableLanes(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(h.bootstrap))
	if err != nil {
		return err
	}
	defer client.Close()
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.Mode, Value: new(lane.On.String())}},
	}}}).RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("cannot enable lanes: %w", err)
	}
	return nil
}

// group has no time limit of its own: the daemon bounds the response, which includes a measurement of lag that may take seconds.
func (h *host) group(ctx context.Context) (g httpapi.Group, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.http+"/v1/groups/"+url.PathEscape(group), nil)
	if err != nil {
		return g, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return g, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return g, fmt.Errorf("the daemon responds with %s", resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&g)
	return g, err
}
