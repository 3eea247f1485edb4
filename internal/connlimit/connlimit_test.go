package connlimit

import (
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

var (
	leaker, other = &net.TCPAddr{IP: net.ParseIP("192.0.2.1")}, &net.TCPAddr{IP: net.ParseIP("2001:db8::1")}
	start         = time.Unix(1, 0)
)

func TestLimits(t *testing.T) {
	l := New(Limits{Total: 3, PerIP: 2}, prometheus.NewRegistry(), zap.NewNop())
	require.NoError(t, l.Admit(leaker, start))
	require.NoError(t, l.Admit(&net.TCPAddr{IP: leaker.IP.To4(), Port: 7}, start))
	require.ErrorIs(t, l.Admit(leaker, start), ErrRefused)
	require.NoError(t, l.Admit(other, start), "a refused connection takes no place")
	require.ErrorIs(t, l.Admit(other, start), ErrRefused)
	l.Release(leaker)
	require.NoError(t, l.Admit(other, start))
	for _, addr := range []net.Addr{leaker, other, other} {
		l.Release(addr)
	}
	require.Empty(t, l.byIP)
}

func TestRefusalsAreCountedAndSeldomLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	reg := prometheus.NewRegistry()
	l := New(Limits{Total: 2, PerIP: 2}, reg, zap.New(core))
	for range 1002 {
		l.Admit(leaker, start)
	}
	l.Admit(other, start)
	l.Admit(leaker, start.Add(logPause))
	lines := logs.All()
	require.Len(t, lines, 3)
	require.Subset(t, lines[1].ContextMap(), map[string]any{"setting": TotalKey, "from": "2001:db8::1", "busiest": "192.0.2.1"})
	require.Subset(t, lines[2].ContextMap(), map[string]any{"setting": PerIPKey, "refused": int64(1000)})

	families, err := reg.Gather()
	require.NoError(t, err)
	var values []int
	for _, family := range families {
		for _, m := range family.GetMetric() {
			values = append(values, int(m.GetGauge().GetValue()+m.GetCounter().GetValue()))
		}
	}
	require.Equal(t, []int{2, 1, 1001}, values, "the busiest address, and the refusals in total and per address")
}

func TestBrokerWarning(t *testing.T) {
	none := Limits{Unlimited, Unlimited}
	require.Empty(t, none.BrokerWarning(nil))
	require.Empty(t, none.BrokerWarning(map[string][]string{PerIPKey: {"2147483647"}}))
	brokers := map[string][]string{PerIPKey: {"100", "2147483647", "90"}, OverridesKey: {""}}
	require.Regexp(t, `of 90 applies .* address\. One client`, none.BrokerWarning(brokers))
	brokers[OverridesKey] = []string{"", "c1:5000"}
	require.Regexp(t, `\(it is c1:5000\)\.$`, Limits{Unlimited, 20}.BrokerWarning(brokers))
}
