package gateway_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheBrokerLearnsTheClientsSoftware(t *testing.T) {
	unacked := newProduce(9, 0, "t")
	unacked.Topics[0].Partitions = nil
	for name, c := range map[string]struct {
		version  int16
		software string
		unacked  bool
		want     []string
	}{
		"a name":                  {version: 4, software: "own", want: []string{"own 1"}},
		"acks=0 first":            {version: 3, software: "own", unacked: true, want: []string{"own 1"}},
		"a name that is refused":  {version: 3, software: "own name"},
		"a version without names": {version: 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "t"))
				waitForVersions(t, s)
				var mu sync.Mutex
				var seen []string
				s.cluster.ControlKey(kmsg.ApiVersions.Int16(), func(msg kmsg.Request) (kmsg.Response, error, bool) {
					s.cluster.KeepControl()
					mu.Lock()
					defer mu.Unlock()
					if req := msg.(*kmsg.ApiVersionsRequest); req.ClientSoftwareName != "coordinatord" {
						seen = append(seen, req.ClientSoftwareName+" "+req.ClientSoftwareVersion)
					}
					return nil, nil, false
				})
				client := dialRaw(t, s.port(0))
				client.ask(1, &kmsg.ApiVersionsRequest{Version: c.version, ClientSoftwareName: c.software, ClientSoftwareVersion: "1"})
				if c.unacked {
					client.send(2, unacked)
					synctest.Wait()
				}
				client.ask(-1, newMetadata("t"))
				client.ask(3, newMetadata("t"))
				mu.Lock()
				defer mu.Unlock()
				require.Equal(t, c.want, seen)
			})
		})
	}
}
