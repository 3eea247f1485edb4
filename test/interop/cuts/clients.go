package cuts

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/suite"
)

// The kinds of client.
const (
	plain         = "topic"        // one member with its library's default request and connection timeouts
	viewed        = "view"         // the same on the view
	tuned         = "tuned"        // a static member on the topic, with the timeouts that docs/reference/clients.md#failover recommends
	ranged        = "ranges"       // two processes of two workers
	transactional = "transactions" // consume-transform-produce into a topic named after the group
)

// recommended are the client settings of docs/reference/clients.md#failover.
var recommended = map[string]string{
	"Java":       "request.timeout.ms=10000,socket.connection.setup.timeout.ms=3000",
	"librdkafka": "socket.timeout.ms=10000,socket.connection.setup.timeout.ms=3000",
}

// memberSettings gives a member a session that outlasts a daemon's cut, as the libraries' defaults do. A static member of the drivers
// has 30 s.
func memberSettings(library, kind string) (instance, settings string) {
	if kind == tuned || library == "franz-go" {
		return "static", recommended[library]
	}
	return "", "session.timeout.ms=45000"
}

// A clientSpec is one group and the command lines of its members.
type clientSpec struct {
	Library, Kind string
	Members       [][]string
	Env           []string
}

func (c *clientSpec) name() string  { return c.Library + ", " + c.Kind }
func (c *clientSpec) group() string { return strings.ToLower(c.Library) + "-" + c.Kind }

// input returns the topic that the group reads, and its number of partitions.
func (c *clientSpec) input() (string, int32) {
	if c.Kind == viewed {
		return view, partitions * factor
	}
	return topic, partitions
}

// installClients builds the drivers of packages suite and exactlyonce.
func installClients(ctx context.Context, dir string) (specs []clientSpec, err error) {
	libraries := []string{"Java", "librdkafka", "franz-go", "worker"}
	drivers := []*suite.Client{{Name: "java-4.4"}, {Name: "confluent-kafka"}, {Name: "franz-go"}, suite.RangeMembers()[0]}
	if err := suite.Install(ctx, drivers); err != nil {
		return nil, err
	}
	transforms, err := installTransforms(ctx, dir)
	if err != nil {
		return nil, err
	}
	for _, kind := range []string{plain, viewed, tuned, ranged, transactional} {
		for i, library := range libraries {
			c := clientSpec{Library: library, Kind: kind, Env: []string{"PYTHONDONTWRITEBYTECODE=1"}}
			input, _ := c.input()
			switch {
			case kind == transactional:
				c.Members = [][]string{slices.Concat(transforms[i], []string{bootstrap(), input, c.group(), c.group(), "static"})}
			case (kind == ranged) != (library == "worker"), kind == tuned && recommended[library] == "":
				continue
			case kind == ranged:
				for _, name := range []string{"A", "B"} {
					c.Members = append(c.Members, append(drivers[i].Command(bootstrap(), input, c.group(), name, "").Args, "--workers", "2"))
				}
			default:
				instance, settings := memberSettings(library, kind)
				c.Members = [][]string{drivers[i].Command(bootstrap(), input, c.group(), c.group(), instance).Args}
				c.Env = append(c.Env, "INTEROP_SETTINGS="+settings)
			}
			specs = append(specs, c)
		}
	}
	return specs, nil
}

// installTransforms returns the transactional drivers of Java, librdkafka, franz-go and the worker library.
func installTransforms(ctx context.Context, dir string) ([][]string, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	java, err := suite.Java(ctx, "test/interop/drivers/java/Transform.java")
	if err != nil {
		return nil, err
	}
	python, err := suite.Venv(ctx)
	if err != nil {
		return nil, err
	}
	drivers, golang := filepath.Join(root, "test", "interop", "drivers"), filepath.Join(dir, "transform")
	build := exec.CommandContext(ctx, "go", "build", "-o", golang, "./transform")
	build.Dir = drivers
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", build, err, out)
	}
	java = append(slices.Insert(java, 1, "-Dorg.apache.logging.log4j.level=WARN"), "plain")
	return [][]string{java, {python, filepath.Join(drivers, "python", "transform.py")}, {golang, "franz-go"}, {golang, "worker"}}, nil
}

// A client is a running group, and what is known of its work.
type client struct {
	clientSpec

	mu           sync.Mutex
	handlerCalls []oracle.HandlerCall // by real partition
	acked        map[int32]int64      // the last acknowledged commit, by partition of the input
	passed       []time.Time          // by round: when it was first seen committed
	restarts     int                  // how often a transactional driver has started over
}

// stagedFor keeps each transaction open after TxnOffsetCommit, so that cuts fall there too.
const stagedFor = 50 * time.Millisecond

func (r *rig) startMember(c *client, i int) error {
	name := fmt.Sprint(c.group(), "-", i)
	log, err := r.openLog(name)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	cmd := exec.Command(c.Members[i][0], c.Members[i][1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = r.Dir, append(os.Environ(), c.Env...), log
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	if _, err := realkafka.StartProcess(cmd); err != nil {
		return err
	}
	r.spawn(name, func() error {
		c.collect(name, stdout, stdin)
		return fmt.Errorf("it has ended by itself; see %s", log.Name())
	})
	return nil
}

// collect reads a driver's output to its end.
func (c *client) collect(name string, stdout io.Reader, stdin io.Writer) {
	begun := map[oracle.Record]int64{}
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		var l member.Line
		if json.Unmarshal(lines.Bytes(), &l) != nil {
			l.Event, _, _ = strings.Cut(lines.Text(), " ") // as transactional drivers print it
		}
		h := oracle.HandlerCall{Member: name, Worker: l.Worker, Lease: l.Lease, Partition: l.Partition % partitions, Offset: l.Offset, Key: l.Key, Done: true}
		id := oracle.Record{Partition: h.Partition, Offset: h.Offset}
		c.mu.Lock()
		switch l.Event {
		case "staged":
			time.AfterFunc(stagedFor, func() { _, _ = fmt.Fprintln(stdin) }) // The end of the driver is noticed here.
		case "failed":
			c.restarts++
		case "committed":
			maps.Copy(c.acked, l.Offsets)
		case "record": // The group has one member, so the order of its lines is all the time that is needed.
			h.Begun, h.Ended = int64(len(c.handlerCalls)), int64(len(c.handlerCalls))
			c.handlerCalls = append(c.handlerCalls, h)
		case "start":
			begun[id] = l.Mono
		case "end":
			h.Begun, h.Ended = begun[id], l.Mono
			delete(begun, id)
			c.handlerCalls = append(c.handlerCalls, h)
		}
		c.mu.Unlock()
	}
}
