package wire

import (
	"bytes"
	"net"
	"testing"
	"testing/synctest"
)

// bubbleT marks a test that runs in a synctest bubble. Its rigs use in-memory connections.
type bubbleT struct{ *testing.T }

func inBubble(t testing.TB) bool {
	_, ok := t.(bubbleT)
	return ok
}

// bubble runs a test on a fake clock, which advances only when every goroutine is blocked.
func bubble(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(bubbleT{t}) })
}

// bubbleAndTCP runs a test twice: in a bubble, which can show that nothing happens, and over TCP, which a [Reader] reads by another path.
func bubbleAndTCP(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	t.Run("bubble", func(t *testing.T) { bubble(t, test) })
	t.Run("tcp", func(t *testing.T) { test(t) })
}

// memoryPair returns two ends of an in-memory connection. As on a socket, and unlike on a [net.Pipe], a write does not wait for the
// other end to read.
func memoryPair(t testing.TB) (client, server net.Conn) {
	client, clientPeer := net.Pipe()
	server, serverPeer := net.Pipe()
	forwardBuffered(serverPeer, clientPeer)
	forwardBuffered(clientPeer, serverPeer)
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

// forwardBuffered copies from src to dst in the background, and closes dst after the last byte.
func forwardBuffered(dst, src net.Conn) {
	queue := make(chan []byte, 1000)
	go func() {
		defer close(queue)
		buf := make([]byte, bufSize)
		for {
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			queue <- bytes.Clone(buf[:n])
		}
	}()
	go func() {
		defer dst.Close()
		for b := range queue {
			_, _ = dst.Write(b) // a closed end drops the bytes
		}
	}()
}
