package lab

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

// brokerPorts is how many broker ports a daemon under test gets.
const brokerPorts = 8

// Server is a daemon that can be started again and again on the same ports and data directory.
type Server struct {
	Bin  string
	Args []string
	HTTP string // host:port
	Raft string // host:port of --raft-listen
	// Bootstrap is the address of the bootstrap listener; known before the daemon runs.
	Bootstrap string
	log       io.Writer
	ports     *realkafka.Ports
}

// NewServer prepares `coordinatord serve` on reserved loopback ports beside the given Kafka, or `coordinatord dev` if kafka is "".
func NewServer(bin, dataDir, kafka string, firstBroker int, log io.Writer, args ...string) (*Server, error) {
	ports, err := realkafka.ReservePorts(brokerPorts + 3)
	if err != nil {
		return nil, err
	}
	p := ports.Numbers
	s := &Server{
		Bin: bin, log: log, ports: ports,
		HTTP:      fmt.Sprintf("127.0.0.1:%d", p[1]),
		Raft:      fmt.Sprintf("127.0.0.1:%d", p[2]),
		Bootstrap: fmt.Sprintf("127.0.0.1:%d", p[0]),
	}
	command := []string{"serve", "--kafka-brokers", kafka, "--first-broker-id", fmt.Sprint(firstBroker)}
	if kafka == "" {
		command = []string{"dev"}
	}
	s.Args = slices.Concat(command, []string{
		"--data-dir", dataDir, "--listen", s.Bootstrap, "--advertise-host", "127.0.0.1",
		"--broker-ports", fmt.Sprintf("%d-%d", p[3], p[len(p)-1]),
		"--http", s.HTTP, "--raft-listen", s.Raft,
	}, args)
	return s, nil
}

// Start starts the daemon; the one started before must have ended.
func (s *Server) Start(ctx context.Context) (*Daemon, error) {
	return StartDaemon(ctx, s.Bin, s.log, s.Args...)
}

// Metric returns the value of a metric that has a single series.
func (s *Server) Metric(ctx context.Context, name string) (float64, error) {
	text, err := get(ctx, http.DefaultClient, s.HTTP, "/metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, name); ok && strings.ContainsAny(rest[:1], " {") {
			return strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
		}
	}
	return 0, fmt.Errorf("the daemon at %s has no metric %s", s.HTTP, name)
}

func get(ctx context.Context, client *http.Client, addr, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("the daemon at %s answers %s with %s: %s", addr, path, resp.Status, text)
	}
	return text, err
}

// Close gives the ports back.
func (s *Server) Close() { s.ports.Release() }
