package engines

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const connectWorker = "org.apache.kafka.connect.cli.ConnectDistributed"

// Each row has a distributed worker, whose own group and topics go through the daemon too, and a file connector.
var connect = engine{"connect", classOf(connectWorker), []scenario{
	{"lanes", connectOnLanes},
	{"view", connectOnView},
	{"rollback", connectRollback},
}}

// The sink goes from one task to four and back. The records of k0 have no fields to insert into, and become dead letters.
func connectOnLanes(r *row) {
	group := "connect-" + r.job
	r.onLanes(group, "--merge")
	deadLetters := r.deadLetters()
	s := r.startSink(map[string]string{
		"errors.tolerance":                                "all",
		"errors.deadletterqueue.topic.name":               deadLetters,
		"errors.deadletterqueue.topic.replication.factor": "1",
	})
	stop := r.flow()
	r.awaitProgress()
	s.scale(4)
	r.awaitLanes(4)
	r.awaitProgress()
	assert.Equal(r.t, []int32{0}, s.offsetPartitions(), "the REST API shows the real partition")
	s.scale(1)
	r.awaitMerge()
	stop()
	r.awaitAll()
	r.awaitNoLag(group)
	r.judge(exactlyOnce, 5)
}

// RegexRouter gives the records the topic's name back; see tail.
func connectOnView(r *row) {
	r.onView()
	r.startSink(map[string]string{
		"tasks.max":                    strconv.Itoa(factor),
		"transforms":                   "route,origin",
		"transforms.route.type":        "org.apache.kafka.connect.transforms.RegexRouter",
		"transforms.route.regex":       `(.*)\.x8`,
		"transforms.route.replacement": "$1",
	})
	r.write(20)
	r.awaitAll()
	r.awaitNoLag("connect-" + r.job)
	r.judge(exactlyOnce, factor)
}

// A sink is a connector of a worker.
type sink struct {
	*row
	url    string
	worker *process
}

// startSink starts a worker and a file sink, which has further settings.
func (r *row) startSink(settings map[string]string) *sink {
	r.t.Helper()
	file := filepath.Join(r.dir, "sink.txt")
	config := map[string]string{"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "file": file}
	maps.Copy(config, settings)
	r.tail(file)
	s := r.startWorker(map[string]string{"offset.flush.interval.ms": "1000", "consumer.heartbeat.interval.ms": "500"})
	s.create(config)
	return s
}

// startWorker starts a worker with further settings. Its connector is yet to be created.
func (r *row) startWorker(settings map[string]string) *sink {
	r.t.Helper()
	ports, err := realkafka.ReservePorts(1)
	require.NoError(r.t, err)
	r.t.Cleanup(ports.Release)
	listener := fmt.Sprint("http://127.0.0.1:", ports.Numbers[0])
	worker := map[string]string{
		"bootstrap.servers":              r.Daemons.Bootstrap(),
		"group.id":                       r.job + "-workers",
		"listeners":                      listener,
		"plugin.discovery":               "service_load",
		"key.converter":                  "org.apache.kafka.connect.storage.StringConverter",
		"value.converter":                "org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable": "false",
		"offset.storage.partitions":      "1",
		"status.storage.partitions":      "1",
	}
	maps.Copy(worker, settings)
	for _, store := range []string{"config", "offset", "status"} {
		worker[store+".storage.topic"], worker[store+".storage.replication.factor"] = r.Topic+"-"+store, "1"
	}
	return &sink{r, listener + "/connectors/" + r.job, r.startProcess(r.writeProperties(worker))}
}

// create creates the connector. It adds each record's topic and partition to its value.
func (s *sink) create(settings map[string]string) {
	s.t.Helper()
	config := map[string]string{
		"topics":                            s.input,
		"transforms":                        "origin",
		"transforms.origin.type":            "org.apache.kafka.connect.transforms.InsertField$Value",
		"transforms.origin.topic.field":     "topic",
		"transforms.origin.partition.field": "partition",
	}
	maps.Copy(config, settings)
	s.encode = func(key string, number int) string {
		if key == "k0" && settings["errors.tolerance"] == "all" {
			return strconv.Itoa(number)
		}
		return fmt.Sprintf(`{"record": "%s %d"}`, key, number)
	}
	s.request(http.MethodPut, "/config", config)
}

func (r *row) writeProperties(properties map[string]string) (path string) {
	r.t.Helper()
	var text strings.Builder
	for name, value := range properties {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	path = filepath.Join(r.dir, "worker.properties")
	require.NoError(r.t, os.WriteFile(path, []byte(text.String()), 0o644))
	return path
}

// sinkField matches a field of a line like {partition=100, record=k1 7, topic=t1}.
var sinkField = regexp.MustCompile(`(\w+)=([^,}]*)`)

// tail hands the new lines of the sink's file to the ledger whenever the row waits. A line with another topic's name counts as wrong.
func (r *row) tail(path string) {
	r.t.Helper()
	file, err := os.Create(path)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { file.Close() })
	lines := testbed.Lines(func(line []byte) {
		fields := map[string]string{}
		for _, match := range sinkField.FindAllStringSubmatch(string(line), -1) {
			fields[match[1]] = match[2]
		}
		if fields["topic"] != r.Topic {
			fields["record"] = ""
		}
		r.ledger.Add(parseDelivery(fields["partition"] + " " + fields["record"]))
	})
	r.watch(func() error {
		_, err := io.Copy(lines, file)
		return err
	})
}

func (s *sink) scale(tasks int) {
	s.t.Helper()
	s.request(http.MethodPatch, "/config", map[string]string{"tasks.max": strconv.Itoa(tasks)})
}

func (s *sink) offsetPartitions() (partitions []int32) {
	s.t.Helper()
	var response struct {
		Offsets []struct {
			Partition struct {
				Number int32 `json:"kafka_partition"`
			}
		}
	}
	require.NoError(s.t, json.Unmarshal(s.request(http.MethodGet, "/offsets", nil), &response))
	for _, o := range response.Offsets {
		partitions = append(partitions, o.Partition.Number)
	}
	return partitions
}

// request repeats a request until the worker, which may be starting or rebalancing, accepts it.
func (s *sink) request(method, path string, config map[string]string) (response []byte) {
	s.t.Helper()
	body, err := json.Marshal(config)
	require.NoError(s.t, err)
	s.Await("the worker accepts "+method+" "+path, func(c *assert.CollectT) {
		req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, bytes.NewReader(body))
		require.NoError(c, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		require.NoError(c, err)
		defer resp.Body.Close()
		response, err = io.ReadAll(resp.Body)
		require.NoError(c, err)
		require.Less(c, resp.StatusCode, 300, "%s", response)
	})
	return response
}
