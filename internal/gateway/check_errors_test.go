package gateway

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestCheckSaysHowAnAddressFails: each of the usual mistakes has words of its own.
func TestCheckSaysHowAnAddressFails(t *testing.T) {
	for name, c := range map[string]struct {
		serve func(conn net.Conn)
		want  string
	}{
		"closes":       {func(conn net.Conn) { conn.Read(make([]byte, 100)); conn.Close() }, "accepted and closed without a response"},
		"is silent":    {func(net.Conn) {}, "there was no response within "},
		"speaks TLS":   {func(conn net.Conn) { conn.Write([]byte{0x15, 3, 3, 0, 2, 2, 70}); conn.(*bubble.Conn).CloseWrite() }, "the listener uses TLS"},
		"is no Kafka":  {func(conn net.Conn) { conn.Write([]byte("SSH-2.0-OpenSSH_9.2p1\r\n")) }, "does not speak Kafka's protocol in plain text"},
		"stops midway": {answerHalf, "accepted and closed without a response"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			InBubble(t, func(t *testing.T) {
				ln := Listen(t, "127.0.0.1:0")
				go func() {
					for {
						conn, err := ln.Accept()
						if err != nil {
							return
						}
						defer conn.Close()
						c.serve(conn)
					}
				}()
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				_, err := requestVersions(ctx, Security{}.On(t), ln.Addr().String(), nil, "", -1)
				require.ErrorContains(t, err, c.want)
			})
		})
	}
}

// answerHalf begins an answer with the request's correlation id, and closes.
func answerHalf(conn net.Conn) {
	var head [12]byte
	io.ReadFull(conn, head[:])
	conn.Write([]byte{0, 0, 0, 99, head[8], head[9], head[10], head[11], 0})
	conn.(*bubble.Conn).CloseWrite()
}

// TestCheckNamesLoopbackListeners: brokers in containers often say that they are at localhost.
func TestCheckNamesLoopbackListeners(t *testing.T) {
	for _, host := range []string{"localhost", "127.0.0.1", "127.8.9.10", "::1"} {
		require.Contains(t, loopbackHint(host, []string{"kafka:9092"}), "names a loopback address")
		require.Empty(t, loopbackHint(host, []string{"kafka:9092", "localhost:9092"}), "the daemon reaches Kafka by loopback itself")
	}
	require.Empty(t, loopbackHint("kafka-1", []string{"kafka:9092"}))
}

// TestBindTakesAllPortsOrNone: a port that is taken is named, and those before it are free again.
func TestBindTakesAllPortsOrNone(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(1))
		first := FreePorts(t, 3)
		ports := Ports{Host: "127.0.0.1", First: first, Last: first + 2}
		d := newDirectory(t, c.ListenAddrs(), func(c *DirectoryConfig) { c.Ports = ports })
		port := func(i int32) string { return fmt.Sprintf("127.0.0.1:%d", first+i) }
		taken := Listen(t, port(2))
		srv := OpenServer(t, Config{Listen: "127.0.0.1:0", Ports: ports}, d, Always(noLocal{}), zap.NewNop())
		require.ErrorContains(t, srv.Start(), "listen on "+port(2))
		require.NoError(t, taken.Close())
		for i := range int32(3) {
			Listen(t, port(i))
		}
		_, err := NewServer(Config{Listen: "no address", Ports: ports}, d, Always(noLocal{}), zap.NewNop())
		require.ErrorContains(t, err, "no address")
	})
}
