package httpapi

import (
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestSlowClientsDelayNoProbe(t *testing.T) {
	const slowRequest = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"
	for name, sent := range map[string]string{
		"nothing":          "",
		"a part of a head": "GET /livez HTTP/1.1\r\nHost: loc",
		"a part of a body": "GET /livez HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nx",
		"chunks":           "POST /livez HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx",
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				var network bubble.Network
				ln, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
				require.NoError(t, err)
				slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) })
				defer Serve(ln, &fakeSource{}, Options{Metrics: slow}, zap.NewNop()).Close(t.Context())
				connect := func(sent string) net.Conn {
					conn, err := network.DialContext(t.Context(), "tcp", ln.Addr().String())
					require.NoError(t, err)
					t.Cleanup(func() { conn.Close() })
					io.WriteString(conn, sent)
					synctest.Wait()
					return conn
				}
				served, began := connect(slowRequest), time.Now()
				for range 600 {
					connect(sent)
				}
				require.True(t, isReady(connect("")))
				require.Zero(t, time.Since(began))
				_, err = served.Read(make([]byte, 1))
				require.NoError(t, err, "a request that waits for the server keeps its connection")
			})
		})
	}
}
