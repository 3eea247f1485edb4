package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
)

// Mode is how the daemons are run.
type Mode int

// The modes.
const (
	Replicated Mode = iota // serve --cluster
	Single                 // one serve without --cluster
	Dev                    // one dev, which has a stand-in for Kafka in its process
)

// NoInitialDelay is the flag that lets a new group form at once, as on the brokers of realkafka.
const NoInitialDelay = "--group.initial.rebalance.delay.ms=0"

// Options describes a cluster. The zero value is three freshly built daemons beside a stand-in for Kafka.
type Options struct {
	Mode  Mode
	Nodes int      // in mode Replicated; default: 3
	Args  []string // added to each daemon's command line

	NodeArgs map[int][]string // added to the command line of the daemon with that id

	Stopped bool // the nodes are prepared, and the test starts them

	Bin    string   // default: built from the source
	Tags   []string // for that build; see [Build]
	Faults []Fault  // to be injected; some need build tags, or a proxy between the nodes

	Kafka       string      // host:port,… of the brokers; default: a stand-in in this process
	FirstBroker int         // the lowest broker id of that Kafka
	StandIn     []kfake.Opt // for the stand-in, which has one broker by default

	Dir     string // is emptied; DIR/1 is node 1's data directory, DIR/1.log its log; default: a temporary one that Close removes
	LogFile string // replaces DIR/1.log
}

// Start starts a cluster and returns once all nodes serve. The caller must call Close.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{Kafka: o.Kafka, mode: o.Mode, http: http.Client{Timeout: 2 * time.Second}}
	err := c.prepare(ctx, &o)
	if err == nil {
		err = c.addNodes(&o)
	}
	if err == nil && !o.Stopped {
		err = c.Start(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// StartForTest is [Start] for a cluster that ends with the test. A failed test prints the end of each log.
func StartForTest(t testing.TB, o Options) *Cluster {
	t.Helper()
	c, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer c.Close()
		if !t.Failed() {
			return
		}
		for _, n := range c.Nodes {
			t.Logf("the end of the log of node %d:\n%s", n.ID, n.Log.Tail(60))
		}
	})
	return c
}

// prepare provides the directory, the network, the binary and Kafka.
func (c *Cluster) prepare(ctx context.Context, o *Options) (err error) {
	if o.Dir != "" {
		err = errors.Join(os.RemoveAll(o.Dir), os.MkdirAll(o.Dir, 0o755))
	} else if o.Dir, err = os.MkdirTemp("", "coordinatord-lab-"); err == nil {
		c.cleanup = append(c.cleanup, func() { _ = os.RemoveAll(o.Dir) })
	}
	if err != nil {
		return err
	}
	tags := slices.Clone(o.Tags)
	for _, f := range o.Faults {
		tags = append(tags, f.needs.tags...)
		if f.needs.network && c.net == nil {
			c.net = newNetwork()
			c.cleanup = append(c.cleanup, c.net.close)
		}
	}
	if o.Bin == "" {
		slices.Sort(tags)
		if o.Bin, err = Build(ctx, o.Dir, slices.Compact(tags)...); err != nil {
			return err
		}
		c.tags = tags
	}
	if c.Kafka == "" && o.Mode != Dev {
		kafka, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, o.StandIn...)...)
		if err != nil {
			return err
		}
		c.Kafka, c.cleanup = strings.Join(kafka.ListenAddrs(), ","), append(c.cleanup, kafka.Close)
	}
	return nil
}

func (c *Cluster) addNodes(o *Options) error {
	if o.Mode != Replicated {
		_, err := c.addNode(o)
		return err
	}
	var voters []string
	for range cmp.Or(o.Nodes, 3) {
		n, err := c.addNode(o)
		if err != nil {
			return err
		}
		addr := n.Raft
		if c.net != nil {
			if addr, err = c.net.proxy(n.ID, n.Raft); err != nil {
				return err
			}
		}
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, addr))
	}
	for _, n := range c.Nodes {
		n.Args = append(n.Args, "--node-id", fmt.Sprint(n.ID), "--cluster", strings.Join(voters, ","))
	}
	return nil
}

// addNode creates the next node's log and reserves its ports.
func (c *Cluster) addNode(o *Options) (n *Node, err error) {
	n = &Node{ID: len(c.Nodes) + 1}
	n.Dir = filepath.Join(o.Dir, fmt.Sprint(n.ID))
	name := n.Dir + ".log"
	if n.ID == 1 {
		name = cmp.Or(o.LogFile, name)
	}
	log, err := createLog(name)
	if err != nil {
		return nil, err
	}
	n.Log, c.cleanup = log, append(c.cleanup, func() { _ = log.file.Close() })
	if n.Server, err = NewServer(o.Bin, n.Dir, c.Kafka, o.FirstBroker, n.Log, slices.Concat(o.Args, o.NodeArgs[n.ID])...); err != nil {
		return nil, err
	}
	c.Nodes, c.cleanup = append(c.Nodes, n), append(c.cleanup, n.Close)
	return n, nil
}
