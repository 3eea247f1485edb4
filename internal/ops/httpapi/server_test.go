package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

type fakeSource struct {
	reasons []string
	err     error
}

func (s *fakeSource) Cluster() Cluster  { return Cluster{NodeID: 1, LeaderID: 2, Term: 7} }
func (s *fakeSource) Kafka() Kafka      { return Kafka{ClusterID: "c", Error: "refused"} }
func (s *fakeSource) Reasons() []string { return s.reasons }
func (s *fakeSource) Views() ([]View, bool) {
	return []View{{View: "orders.x8", ID: "i", Topic: "orders", Factor: 8, Partitions: 24, Serves: true, TopicPartitions: 3, Layout: "3x8"}}, s.err == nil
}

func (s *fakeSource) ProbeCluster(context.Context) Cluster {
	return Cluster{Nodes: []Node{{ID: 2, Down: true}}}
}

func (s *fakeSource) EachGroup(_ context.Context, visit func(GroupSummary)) error {
	visit(GroupSummary{Group: "g", State: "Stable", Type: "classic", ProtocolType: "consumer"})
	return s.err
}

func (s *fakeSource) Group(_ context.Context, name string) (Group, bool, error) {
	if strings.HasPrefix(name, "no") {
		return Group{}, false, s.err
	}
	return Group{Group: name, State: "Empty"}, true, s.err
}

func (s *fakeSource) CheckLanes(_ context.Context, group string) (laneconfig.Report, error) {
	return laneconfig.Report{Group: laneconfig.Group{Group: group}}, s.err
}

func (s *fakeSource) ParkedKeys(_ context.Context, group string) (laneconfig.Keys, error) {
	return laneconfig.Keys{Group: group}, s.err
}

func (s *fakeSource) Lanes(context.Context) (laneconfig.Groups, error) {
	return laneconfig.Groups{Groups: []laneconfig.Group{{Group: "g", Mode: "on"}}}, s.err
}

func (s *fakeSource) Key(_ context.Context, q KeyQuery) (Key, error) {
	if q.Group == "none" {
		return Key{}, fmt.Errorf("%w group none", ErrNotFound)
	}
	return Key{Group: q.Group, Topic: q.Topic, Partition: q.Partition, PartitionBy: fmt.Sprintf("%x", q.Key)}, s.err
}

func do(h http.Handler, method, target string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, http.NoBody)
	r.Host = "localhost:9191"
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] == "Host" {
			r.Host = header[i+1]
			continue
		}
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestAnswers(t *testing.T) {
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "metric 1") })
	for name, tc := range map[string]struct {
		src            fakeSource
		method, target string
		header         []string
		status         int
		want           string // the whole body if it is JSON, else a part
	}{
		"live":           {target: "/livez", status: 200, want: `{"live":true}`},
		"ready":          {target: "/readyz", status: 200, want: `{"ready":true,"reasons":[]}`},
		"not ready":      {src: fakeSource{reasons: []string{"a", "b"}}, target: "/readyz", status: 503, want: `{"ready":false,"reasons":["a","b"]}`},
		"probed cluster": {target: "/v1/cluster?probe=true", status: 200, want: `"down":true`},
		"bad probe":      {target: "/v1/cluster?probe=1", status: 400, want: "probe is true or false"},
		"cluster":        {target: "/v1/cluster", status: 200, want: `{"node_id":1,"leader_id":2,"term":7,"nodes":[]}`},
		"kafka":          {target: "/v1/kafka", status: 200, want: `{"cluster_id":"c","reachable":false,"brokers":[],"error":"refused"}`},
		"groups":         {target: "/v1/groups", status: 200, want: `{"groups":[{"group":"g","state":"Stable","type":"classic","protocol_type":"consumer"}]}`},
		"views":          {target: "/v1/views", status: 200, want: `{"views":[{"view":"orders.x8","id":"i","topic":"orders","factor":8,"partitions":24,"serves":true,"topic_partitions":3,"layout":"3x8","grown":false,"listed":false}]}`},
		"no views yet":   {src: fakeSource{err: errors.New("starting")}, target: "/v1/views", status: 503, want: `{"error":"the views are not known yet: the daemon is starting"}`},
		"groups refused": {src: fakeSource{err: fmt.Errorf("%w: no leader", ErrUnavailable)}, target: "/v1/groups", status: 503, want: `{"error":"not available now: no leader"}`},
		"groups broken":  {src: fakeSource{err: errors.New("broken")}, target: "/v1/groups", status: 500, want: `{"error":"broken"}`},
		"group": {
			target: "/v1/groups/a%2Fb%20c", status: 200,
			want: `{"group":"a/b c","state":"Empty","protocol_type":"","protocol":"","generation":0,"leader":"","members":[],"offsets":[],"lag":0,"lag_partial":false}`,
		},
		"key": {
			target: "/v1/groups/g/key?topic=t&key=a+b", status: 200,
			want: `{"group":"g","topic":"t","partition":-1,"partition_by":"612062","slot":0,"slot_hex":"","range":{"lo":0,"hi":0,"state":"","offset":0},"frontier":0,"shared":false}`,
		},
		"key in hexadecimal": {
			target: "/v1/groups/a%2Fb/key?topic=t&key=00fF&key_encoding=hex&partition=3", status: 200,
			want: `{"group":"a/b","topic":"t","partition":3,"partition_by":"00ff","slot":0,"slot_hex":"","range":{"lo":0,"hi":0,"state":"","offset":0},"frontier":0,"shared":false}`,
		},
		"empty key":            {target: "/v1/groups/g/key?topic=t&key=", status: 200, want: `"partition_by":""`},
		"no key":               {target: "/v1/groups/g/key?topic=t", status: 400, want: `{"error":"key is missing; an empty one is written key="}`},
		"key of no topic":      {target: "/v1/groups/g/key?key=k", status: 400, want: `{"error":"topic is missing"}`},
		"bad hexadecimal":      {target: "/v1/groups/g/key?topic=t&key=0g&key_encoding=hex", status: 400, want: "key is not hexadecimal: each byte takes two"},
		"bad encoding":         {target: "/v1/groups/g/key?topic=t&key=0&key_encoding=utf16", status: 400, want: `{"error":"key_encoding is text or hex, not \"utf16\""}`},
		"bad partition":        {target: "/v1/groups/g/key?topic=t&key=0&partition=-1", status: 400, want: `{"error":"partition is a number from 0 on, not \"-1\""}`},
		"key twice":            {target: "/v1/groups/g/key?topic=t&key=0&key=1", status: 400, want: `{"error":"key is given twice"}`},
		"bad parameter":        {target: "/v1/groups/g/key?topic=t&key=0&slot=1", status: 400, want: "there is no parameter slot"},
		"bad query":            {target: "/v1/groups/g/key?topic=t&key=%zz", status: 400, want: "cannot parse the query"},
		"key of no group":      {target: "/v1/groups/none/key?topic=t&key=k", status: 404, want: `{"error":"there is no group none"}`},
		"key refused":          {src: fakeSource{err: fmt.Errorf("%w: no leader", ErrUnavailable)}, target: "/v1/groups/g/key?topic=t&key=k", status: 503, want: `{"error":"not available now: no leader"}`},
		"no group":             {target: "/v1/groups/none", status: 404, want: `{"error":"there is no group none"}`},
		"no path":              {target: "/v2/groups", status: 404, want: `{"error":"there is no /v2/groups"}`},
		"deeper":               {target: "/v1/groups/a/b", status: 404, want: `{"error":"there is no /v1/groups/a/b"}`},
		"post":                 {method: "POST", target: "/v1/groups", status: 405, want: `{"error":"POST is not served here; GET is"}`},
		"delete":               {method: "DELETE", target: "/v1/groups/g", status: 405, want: `{"error":"DELETE is not served here; GET is"}`},
		"metrics":              {target: "/metrics", status: 200, want: "metric 1"},
		"no pprof":             {target: "/debug/pprof/", status: 404, want: `{"error":"there is no /debug/pprof/"}`},
		"address":              {target: "/livez", header: []string{"Host", "127.0.0.1:9191"}, status: 200, want: `{"live":true}`},
		"address 6":            {target: "/livez", header: []string{"Host", "[::1]:9191"}, status: 200, want: `{"live":true}`},
		"name of somebody":     {target: "/livez", header: []string{"Host", "evil.example:9191"}, status: 403, want: `{"error":"this port is on loopback: the Host header must be localhost or an IP address, not evil.example:9191"}`},
		"page of another site": {target: "/livez", header: []string{"Origin", "http://evil.example"}, status: 403, want: `{"error":"requests of web pages are refused"}`},
	} {
		t.Run(name, func(t *testing.T) {
			method := tc.method
			if method == "" {
				method = "GET"
			}
			w := do(Handler(&tc.src, Options{Metrics: metrics, Loopback: true}, zap.NewNop()), method, tc.target, tc.header...)
			require.Equal(t, tc.status, w.Code)
			if strings.HasPrefix(tc.want, "{") {
				require.Equal(t, "application/json", w.Header().Get("Content-Type"))
				require.JSONEq(t, tc.want, w.Body.String())
			} else {
				require.Contains(t, w.Body.String(), tc.want)
			}
			if tc.status == http.StatusMethodNotAllowed {
				require.Equal(t, "GET, HEAD", w.Header().Get("Allow"))
			}
		})
	}
}

// TestToken: without it only probes get answers.
func TestToken(t *testing.T) {
	token := "one"
	h := Handler(&fakeSource{}, Options{
		Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), Pprof: true, Token: func() string { return token },
	}, zap.NewNop())
	for path, open := range map[string]bool{
		"/livez": true, "/readyz": true, "/readyz/": false, "/livez/../v1/groups": false, "/metrics": false, "/v1/groups": false, "/v1/groups/g": false,
		"/debug/pprof/cmdline": false, "/nowhere": false,
	} {
		w := do(h, "GET", path)
		require.Equal(t, open, w.Code == http.StatusOK, path)
		if !open {
			require.Equal(t, http.StatusUnauthorized, w.Code, path)
			require.Equal(t, "Bearer", w.Header().Get("WWW-Authenticate"))
			require.NotContains(t, w.Body.String(), token+" ")
		}
	}
	for header, status := range map[string]int{"Bearer one": 200, "bearer  one ": 200, "Bearer on": 401, "Bearer": 401, "Basic one": 401, "one": 401, "Bearer one two": 401} {
		require.Equal(t, status, do(h, "GET", "/metrics", "Authorization", header).Code, header)
	}
	token = "two"
	require.Equal(t, http.StatusUnauthorized, do(h, "GET", "/metrics", "Authorization", "Bearer one").Code)
	require.Equal(t, http.StatusOK, do(h, "GET", "/metrics", "Authorization", "Bearer two").Code)
}

func TestNamesAreFreeOffLoopback(t *testing.T) {
	w := do(Handler(&fakeSource{}, Options{}, zap.NewNop()), "GET", "/livez", "Host", "coordinatord.internal:9191")
	require.Equal(t, http.StatusOK, w.Code)
}

func TestPprof(t *testing.T) {
	w := do(Handler(&fakeSource{}, Options{Pprof: true}, zap.NewNop()), "GET", "/debug/pprof/")
	require.Equal(t, http.StatusOK, w.Code)
	require.Contains(t, w.Body.String(), "goroutine")
}

// Serve finds out by itself that it is on loopback, refuses a large body, and ends.
func TestServe(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := Serve(ln, &fakeSource{}, Options{}, zap.NewNop())
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + ln.Addr().String() + "/v1/cluster")
	require.NoError(t, err)
	var c Cluster
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&c))
	require.NoError(t, resp.Body.Close())
	require.Equal(t, uint64(2), c.LeaderID)

	req, err := http.NewRequest(http.MethodGet, "http://"+ln.Addr().String()+"/livez", http.NoBody)
	require.NoError(t, err)
	req.Host = "evil.example"
	resp, err = client.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusForbidden, resp.StatusCode)

	s.Close(t.Context())
	_, err = ln.Accept()
	require.ErrorIs(t, err, net.ErrClosed)
}

// A header that is too large is refused, and garbage is no danger.
func TestBadBytes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		ln, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		s := Serve(ln, &fakeSource{}, Options{}, zap.NewNop())
		defer s.Close(t.Context())
		for input, want := range map[string]string{
			"GET /livez HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", maxHeaderBytes+8<<10) + "\r\n\r\n": "431",
			"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n":                                                   "400",
			"GET /livez HTTP/1.1\r\n\r\n": "400", // no host
		} {
			conn, err := network.DialContext(t.Context(), "tcp", ln.Addr().String())
			require.NoError(t, err)
			_, err = io.WriteString(conn, input)
			require.NoError(t, err)
			line, err := bufio.NewReader(conn).ReadString('\n')
			require.NoError(t, err)
			require.Contains(t, line, want)
			require.NoError(t, conn.Close())
		}
	})
}

// More connections than the bound wait, and get their turn when another one ends.
func TestConnectionLimit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		inner, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ln := newLimitListener(inner, 1)
		accepted := make(chan net.Conn, 2)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				c, err := ln.Accept()
				if err != nil {
					return
				}
				accepted <- c
			}
		}()
		var clients []net.Conn
		for range 2 {
			c, err := network.DialContext(t.Context(), "tcp", inner.Addr().String())
			require.NoError(t, err)
			clients = append(clients, c)
		}
		first := <-accepted
		synctest.Wait()
		require.Empty(t, accepted, "the second connection was accepted while the first one was open")
		require.NoError(t, first.Close())
		second := <-accepted
		require.NoError(t, second.Close())
		_ = second.Close() // a second close frees nothing twice
		require.NoError(t, ln.Close())
		<-done
		for _, c := range clients {
			require.NoError(t, c.Close())
		}
	})
}
