package producers

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/test/realkafka"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

// The modes of a producer. A plain one has one request in flight, without which no library keeps the order across retries.
const (
	plain         = "plain"
	idempotent    = "idempotent"
	transactional = "transactional"
)

// metadataAge is short, so that a producer would notice a change of its partition count.
const metadataAge = 2 * time.Second

// A job is the work of one producer.
type job struct {
	bootstrap, clientID, mode string
	lines                     io.Reader // KEY:VALUE
}

func (j *job) records() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for lines := bufio.NewScanner(j.lines); lines.Scan(); {
			if key, value, _ := bytes.Cut(bytes.Clone(lines.Bytes()), []byte(":")); !yield(key, value) {
				return
			}
		}
	}
}

// A library produces the records of a job, with its own partitioner. It returns nil only if all were acknowledged.
type library struct {
	name    string
	modes   []string
	produce func(context.Context, *job) error
}

func installLibraries(t *testing.T) []library {
	t.Helper()
	both := []string{plain, idempotent}
	inGo := []library{
		{"franz-go", both, franz},
		{"sarama", both, saramaAt(sarama.MaxVersion)},
		{"sarama-0.11", both, saramaAt(sarama.V0_11_0_0)},
		{"kafka-go", []string{plain}, kafkaGo},
	}
	if testing.Short() {
		return inGo
	}
	ctx := t.Context()
	require.NoError(t, suite.Install(ctx, slices.DeleteFunc(suite.Clients(), func(c *suite.Client) bool { return c.Name != "kafkajs" && c.Name != "kcat" })))
	cache, err := realkafka.CacheDir()
	require.NoError(t, err)
	python, err := suite.Venv(ctx)
	require.NoError(t, err)
	java, err := suite.Java(ctx, "test/interop/producers/testdata/Produce.java")
	require.NoError(t, err)
	pom, err := os.ReadFile("../suite/kafka-clients-3.9.xml")
	require.NoError(t, err)
	jars, err := realkafka.InstallMaven(ctx, "kafka-clients-3.9", pom)
	require.NoError(t, err)
	olderJava, classPath := slices.Clone(java), slices.Index(java, "-cp")+1
	olderJava[classPath] = filepath.SplitList(java[classPath])[0] + ":" + jars + "/*"

	return append([]library{
		{"java-4.4", both, program(java...)},
		{"java-3.9", both, program(olderJava...)},
		{"kcat", both, kcat},
		{"confluent-kafka", both, program(python, "testdata/produce.py", "confluent-kafka")},
		{"kafka-python", both, program(python, "testdata/produce.py", "kafka-python")},
		{"aiokafka", both, program(python, "testdata/produce.py", "aiokafka")},
		{"kafkajs", both, program("env", "INTEROP_NODE="+filepath.Join(cache, "interop", "node"), "node", "testdata/produce.js")},
	}, inGo...)
}

func program(command ...string) func(context.Context, *job) error {
	return func(ctx context.Context, j *job) error {
		return runProgram(ctx, j, slices.Concat(command, []string{j.bootstrap, topic, j.clientID, j.mode})...)
	}
}

func kcat(ctx context.Context, j *job) error {
	mode := "max.in.flight=1"
	if j.mode == idempotent {
		mode = "enable.idempotence=true"
	}
	return runProgram(ctx, j, "kcat", "-P", "-E", "-K:", "-b", j.bootstrap, "-t", topic, "-X", "client.id="+j.clientID, "-X", mode,
		"-X", fmt.Sprint("topic.metadata.refresh.interval.ms=", metadataAge.Milliseconds()), "-X", "metadata.max.age.ms=120000")
}

func runProgram(ctx context.Context, j *job, command ...string) error {
	cmd := exec.Command(command[0], command[1:]...)
	var output bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = j.lines, &output, &output, time.Second
	p, err := realkafka.StartProcess(cmd)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, p.Kill)()
	if <-p.Done(); p.Err() != nil {
		return fmt.Errorf("%w: %s", p.Err(), output.Bytes()[max(0, output.Len()-2000):])
	}
	return nil
}

func franzOptions(bootstrap, clientID string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ClientID(clientID), kgo.MetadataMinAge(250 * time.Millisecond), kgo.MetadataMaxAge(metadataAge)}
}

func franz(ctx context.Context, j *job) error {
	options := franzOptions(j.bootstrap, j.clientID)
	switch j.mode {
	case plain:
		options = append(options, kgo.DisableIdempotentWrite())
	case transactional:
		options = append(options, kgo.TransactionalID("franz-go"))
	}
	client, err := kgo.NewClient(append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	if j.mode != transactional {
		return produceWith(ctx, client, j)
	}
	return errors.Join(client.BeginTransaction(), produceWith(ctx, client, j), client.EndTransaction(ctx, kgo.TryCommit))
}

func produceWith(ctx context.Context, client *kgo.Client, j *job) error {
	results := kgo.AbortingFirstErrPromise(client)
	for key, value := range j.records() {
		client.Produce(ctx, &kgo.Record{Topic: topic, Key: key, Value: value}, results.Promise())
	}
	return results.Err()
}

func saramaAt(version sarama.KafkaVersion) func(context.Context, *job) error {
	return func(_ context.Context, j *job) error {
		cfg := sarama.NewConfig()
		cfg.Version, cfg.ClientID, cfg.Metadata.RefreshFrequency, cfg.Net.MaxOpenRequests = version, j.clientID, metadataAge, 1
		cfg.Producer.RequiredAcks, cfg.Producer.Idempotent, cfg.Producer.Retry.Max = sarama.WaitForAll, j.mode == idempotent, 20
		producer, err := sarama.NewAsyncProducer([]string{j.bootstrap}, cfg)
		if err != nil {
			return err
		}
		var failures sync.WaitGroup
		failures.Go(func() {
			for failure := range producer.Errors() {
				err = failure
			}
		})
		for key, value := range j.records() {
			producer.Input() <- &sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
		}
		producer.AsyncClose()
		failures.Wait()
		return err
	}
}

func kafkaGo(ctx context.Context, j *job) error {
	transport := &kafkago.Transport{ClientID: j.clientID, MetadataTTL: metadataAge, DialTimeout: time.Minute}
	defer transport.CloseIdleConnections()
	var mu sync.Mutex
	var failure error
	writer := &kafkago.Writer{
		Addr: kafkago.TCP(j.bootstrap), Topic: topic, Transport: transport, Balancer: &kafkago.Hash{}, RequiredAcks: kafkago.RequireAll,
		Async: true, BatchTimeout: 10 * time.Millisecond, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
		Completion: func(_ []kafkago.Message, err error) {
			mu.Lock()
			defer mu.Unlock()
			failure = errors.Join(failure, err)
		},
	}
	for key, value := range j.records() {
		if err := writer.WriteMessages(ctx, kafkago.Message{Key: key, Value: value}); err != nil {
			return errors.Join(err, writer.Close())
		}
	}
	err := writer.Close()
	return errors.Join(err, failure)
}
