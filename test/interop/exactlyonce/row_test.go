package exactlyonce

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A row is a group of two members of one library, with an output topic of its own.
type row struct {
	*rig
	tally
	name     string // of the group and of its output topic
	input    string
	program  []string
	counts   bool // each output value begins with the key's count
	ledger   *numbered.Ledger
	members  [2]*member
	failures atomic.Int64  // errors after which a driver started over
	drained  chan struct{} // closed when the output is read to its end
}

// A member is one process of a driver.
type member struct {
	name    string
	process *realkafka.Process
	offers  chan transaction
	killed  atomic.Bool
}

// A transaction waits between TxnOffsetCommit and EndTxn until release is called.
type transaction struct {
	group, id string
	release   func()
}

// offerFor is how long a transaction waits if no kill is aimed at it, so that a server's kill hits other transactions too.
const offerFor = 150 * time.Millisecond

func (r *row) start(name string) (*member, error) {
	cmd := exec.Command(r.program[0], slices.Concat(r.program[1:], []string{r.Daemons.Bootstrap(), r.input, r.name, r.name, name})...)
	cmd.Dir = filepath.Join(r.dir, r.name)
	if err := os.MkdirAll(cmd.Dir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(cmd.Dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	cmd.Stderr = log
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	m := &member{name: name, offers: make(chan transaction)}
	if m.process, err = realkafka.StartProcess(cmd); err != nil {
		return nil, err
	}
	r.spawn(&r.background, r.name, func() error {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			switch event, id, _ := strings.Cut(lines.Text(), " "); event {
			case "failed":
				r.failures.Add(1)
			case "staged":
				txn := transaction{r.name, id, func() { _, _ = fmt.Fprintln(stdin) }} // The member may be dead by then.
				select {
				case m.offers <- txn:
				case r.offers <- txn:
				case <-time.After(offerFor):
					txn.release()
				}
			}
		}
		if !m.killed.Load() {
			return fmt.Errorf("%s has ended by itself; see %s", name, log.Name())
		}
		return nil
	})
	return m, nil
}

func (m *member) kill() {
	m.killed.Store(true)
	m.process.Kill()
}

func (r *row) stop() {
	for _, m := range r.members {
		if m != nil {
			m.kill()
		}
	}
}

// endKey marks the end of an output partition. With read_committed it arrives only when all transactions before it have ended.
const endKey = "end"

// read passes the output to the ledger until each partition has ended.
func (r *row) read(ctx context.Context) error {
	client := r.client(kgo.ConsumeTopics(r.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ended := 0; ended < partitions; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the output: %w", err)
		}
		for _, record := range fetches.Records() {
			if key := string(record.Key); key == endKey {
				ended++
			} else if err := r.add(key, string(record.Value)); err != nil {
				return fmt.Errorf("output partition %d, offset %d, producer %d, epoch %d: %w", record.Partition, record.Offset, record.ProducerID, record.ProducerEpoch, err)
			}
		}
	}
	close(r.drained)
	return nil
}

// add returns an error unless an output record is well formed, and the next one of its key.
func (r *row) add(key, value string) error {
	_, number, _ := strings.Cut(value, "#")
	n, _ := strconv.Atoi(number)
	want := fmt.Sprint("#", n)
	if r.counts {
		want = fmt.Sprint(n, want)
	}
	if value != want {
		return fmt.Errorf("key %s: got %s, want %s", key, value, want)
	}
	return r.ledger.Add(numbered.Delivery{Key: key, Number: n})
}

// finish requires that the output becomes complete, that no offset stays staged, and that no further output follows.
func (r *row) finish(ctx context.Context) error {
	err := await(ctx, func(ctx context.Context) error {
		if err := r.ledger.ExactlyOnce(); err != nil {
			return err
		}
		staged, err := r.staged(ctx, r.name)
		if len(staged) > 0 {
			return fmt.Errorf("offsets stay staged: %+v", staged)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.stop()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client := r.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for p := range int32(partitions) {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: r.name, Partition: p, Key: []byte(endKey)}).FirstErr(); err != nil {
			return err
		}
	}
	select {
	case <-r.drained:
		return r.ledger.ExactlyOnce()
	case <-ctx.Done():
		return fmt.Errorf("a transaction stays open in the output: %w", ctx.Err())
	}
}

func TestOutputValues(t *testing.T) {
	for value, right := range map[string]bool{"1#1": true, "2#1": false, "#1": false, "2#2": false, "1#x": false} {
		r := row{counts: true, ledger: numbered.NewLedger()}
		r.ledger.Next("a")
		require.Equal(t, right, r.add("a", value) == nil, value)
	}
}
