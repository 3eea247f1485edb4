package twin

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// requestTimeout bounds one request, and settleTimeout the wait for the effect of an operation.
	requestTimeout = 30 * time.Second
	settleTimeout  = 3 * time.Minute
)

// endpoint is an address, and the software name under which a client connects to it.
type endpoint struct{ addr, software string }

// wire sends single requests. No client library stands between, since it would retry and hide errors.
type wire struct {
	mu   sync.Mutex
	idle map[endpoint]net.Conn
}

// send sends a request of the version that it names.
func (w *wire) send(to endpoint, req kmsg.Request) (kmsg.Response, error) {
	w.mu.Lock()
	conn := w.idle[to]
	delete(w.idle, to)
	w.mu.Unlock()
	var err error
	if conn == nil {
		if conn, err = dial(to); err != nil {
			return nil, err
		}
	}
	resp, err := roundTrip(conn, req)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || w.idle[to] != nil {
		return resp, errors.Join(err, conn.Close())
	}
	w.idle[to] = conn
	return resp, nil
}

// closeIdle closes the connections, which a restart has broken.
func (w *wire) closeIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.idle {
		conn.Close()
	}
	w.idle = map[endpoint]net.Conn{}
}

func dial(to endpoint) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", to.addr, requestTimeout)
	if err != nil {
		return nil, err
	}
	hello := &kmsg.ApiVersionsRequest{}
	if to.software != "" {
		hello = &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: to.software, ClientSoftwareVersion: "1"}
	}
	if _, err := roundTrip(conn, hello); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func roundTrip(conn net.Conn, req kmsg.Request) (kmsg.Response, error) {
	conn.SetDeadline(time.Now().Add(requestTimeout))
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("twin")).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil, err
	}
	resp, body := req.ResponseKind(), frame[4:]
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:] // the header's tagged fields: none
	}
	return resp, resp.ReadFrom(body)
}

// ask is send with the type of the response.
func ask[R kmsg.Response](w *wire, to endpoint, req kmsg.Request) (R, error) {
	resp, err := w.send(to, req)
	typed, _ := resp.(R)
	return typed, err
}

// await calls try until it succeeds.
func await(t testing.TB, what string, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(settleTimeout); ; time.Sleep(100 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
	}
}

func (w *wire) metadata(to endpoint, topics ...string) (*kmsg.MetadataResponse, error) {
	req := &kmsg.MetadataRequest{Version: 12}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return ask[*kmsg.MetadataResponse](w, to, req)
}

// fetch sends a Fetch request for the topic r.view: by its id if it is given, else by its name.
func (w *wire) fetch(addr string, id [16]byte, r *request) []response {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.SessionEpoch = 12, -1, -1
	if id != [16]byte{} {
		req.Version = 15
	}
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel = int32(r.wait.Milliseconds()), r.minBytes, r.maxBytes, isolation(r.committed)
	topic := kmsg.FetchRequestTopic{Topic: r.view, TopicID: id}
	responses, index := make([]response, len(r.partitions)), map[int32]int{}
	for i, p := range r.partitions {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.CurrentLeaderEpoch, asked.PartitionMaxBytes = p.partition, p.offset, p.epoch, p.maxBytes
		topic.Partitions = append(topic.Partitions, asked)
		responses[i], index[p.partition] = response{code: codeNetwork, high: -1, stable: -1, start: -1}, i
	}
	req.Topics = append(req.Topics, topic)
	resp, err := ask[*kmsg.FetchResponse](w, endpoint{addr, r.software}, req)
	if err != nil {
		return responses
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			got := response{code: p.ErrorCode, high: p.HighWatermark, stable: p.LastStableOffset, start: p.LogStartOffset, records: p.RecordBatches}
			for _, a := range p.AbortedTransactions {
				got.aborted = append(got.aborted, abortedTxn{a.ProducerID, a.FirstOffset})
			}
			responses[index[p.Partition]] = got
		}
	}
	return responses
}

func (w *wire) listOffset(to endpoint, topic string, partition int32, committed, latest bool) (int64, int16) {
	p := kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -2}
	if latest {
		p.Timestamp = -1
	}
	resp, err := ask[*kmsg.ListOffsetsResponse](w, to, &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1, IsolationLevel: isolation(committed),
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}},
	})
	if err != nil {
		return -1, codeNetwork
	}
	return resp.Topics[0].Partitions[0].Offset, resp.Topics[0].Partitions[0].ErrorCode
}

func isolation(committed bool) int8 {
	if committed {
		return 1
	}
	return 0
}
