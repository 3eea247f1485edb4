package lab

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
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

// SetArgs replaces the command line, and takes the addresses from it. The daemon must not run.
func (s *Server) SetArgs(args []string) {
	s.Args, s.Bootstrap, s.HTTP, s.Raft = args, Flag(args, "--listen"), Flag(args, "--http"), Flag(args, "--raft-listen")
}

// Flag returns the value that follows a flag in a command line, or "".
func Flag(args []string, name string) string {
	if i := slices.Index(args, name); i >= 0 {
		return args[i+1]
	}
	return ""
}

// WithFlags returns a copy of a command line in which flags, given as pairs of name and value, are set. An empty value removes a flag.
func WithFlags(args []string, pairs ...string) []string {
	args = slices.Clone(args)
	for pair := range slices.Chunk(pairs, 2) {
		if i := slices.Index(args, pair[0]); i >= 0 {
			args = slices.Delete(args, i, i+2)
		}
		if pair[1] != "" {
			args = append(args, pair...)
		}
	}
	return args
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

// Get returns the status and the body of a response of the daemon's HTTP port.
func (s *Server) Get(ctx context.Context, path string) (status int, body []byte, err error) {
	return request(ctx, http.DefaultClient, s.HTTP, path)
}

func get(ctx context.Context, client *http.Client, addr, path string) ([]byte, error) {
	status, body, err := request(ctx, client, addr, path)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("the daemon at %s answers %s with status %d: %s", addr, path, status, body)
	}
	return body, err
}

func request(ctx context.Context, client *http.Client, addr, path string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}

// Close gives the ports back.
func (s *Server) Close() { s.ports.Release() }
