package suite

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// A process is one member of a group: one run of a driver.
type process struct {
	name   string
	client *Client
	proc   *realkafka.Process
	read   chan struct{} // Closed once all it printed is in the journal.
	log    string        // The file of its standard error.
}

// start runs a client as a member. Its lines go to the journal, its standard
// error to a file in dir.
func start(c *Client, j *journal, dir, bootstrap, topic, group, name, instance string) (*process, error) {
	cmd := c.Command(bootstrap, topic, group, name, instance)
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "INTEROP_STATE="+dir)
	p := &process{name: name, client: c, log: filepath.Join(dir, name+".log"), read: make(chan struct{})}
	log, err := os.Create(p.log)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = in, log
	p.proc, err = realkafka.StartProcess(cmd)
	_ = in.Close()
	if err != nil {
		_ = out.Close()
		return nil, err
	}
	go func() {
		defer close(p.read)
		defer func() { _ = out.Close() }()
		p.collect(out, j)
		// Wakes who waits for something that this process will not print.
		j.add(entry{member: p.name, line: member.Line{Event: "exit"}})
	}()
	return p, nil
}

// keyLength is what kcat tells of a key, -1 for none.
var keyLength = regexp.MustCompile(`"keylen":(-?\d+),`)

func (p *process) collect(r io.Reader, j *journal) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		text := lines.Bytes()
		if p.client.example {
			for _, l := range exampleLines(lines.Text()) {
				j.add(entry{at: timeOf(l), member: p.name, line: l})
			}
			continue
		}
		var l member.Line
		// A process that is killed may leave half a line.
		if err := json.Unmarshal(text, &l); err != nil {
			continue
		}
		if m := keyLength.FindSubmatch(text); m != nil && string(m[1]) == "-1" {
			l.Key = nil
		}
		j.add(entry{at: timeOf(l), member: p.name, line: l})
	}
}

// exampleLines are the lines that the contract wants in place of one of examples/python: it prints a record once it has
// handled it, as topic, partition, offset, key, worker, lease, begin and end. What is half a line is none.
func exampleLines(text string) []member.Line {
	f := strings.Fields(text)
	if len(f) != 8 {
		return nil
	}
	l := member.Line{Event: "start", Topic: f[0], Worker: f[4]}
	partition, err1 := strconv.ParseInt(f[1], 10, 32)
	offset, err2 := strconv.ParseInt(f[2], 10, 64)
	lease, err3 := strconv.ParseUint(f[5], 10, 64)
	begin, err4 := strconv.ParseInt(f[6], 10, 64)
	end, err5 := strconv.ParseInt(f[7], 10, 64)
	key, err6 := url.PathUnescape(f[3])
	if errors.Join(err1, err2, err3, err4, err5, err6) != nil {
		return nil
	}
	l.Partition, l.Offset, l.Lease, l.Mono = int32(partition), offset, lease, begin
	switch f[3] {
	case "*":
	case "''":
		key = ""
		fallthrough
	default:
		l.Key = &key
	}
	last := l
	last.Event, last.Mono = "end", end
	return []member.Line{l, last}
}

// kill ends the process with SIGKILL; afterwards all it printed is in the
// journal.
func (p *process) kill() {
	p.proc.Kill()
	<-p.read
}

// stop ends the process with SIGTERM. It is an error when the status is not 0
// or it takes too long.
func (p *process) stop(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := p.proc.Stop(ctx)
	<-p.read
	if err == nil {
		err = p.proc.Err()
	}
	if err != nil {
		return fmt.Errorf("%s did not close cleanly: %w%s", p.name, err, p.lastWords())
	}
	return nil
}

// running is an error when the process ended by itself.
func (p *process) running() error {
	select {
	case <-p.proc.Done():
		if err := p.proc.Err(); err != nil {
			return fmt.Errorf("%s ended by itself: %w%s", p.name, err, p.lastWords())
		}
		return fmt.Errorf("%s ended by itself, with status 0%s", p.name, p.lastWords())
	default:
		return nil
	}
}

// lastWords are the last lines of the standard error, for a report.
func (p *process) lastWords() string {
	text, err := os.ReadFile(p.log)
	if err != nil || len(text) == 0 {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return "; its last words: " + strings.Join(lines[max(0, len(lines)-5):], " | ")
}
