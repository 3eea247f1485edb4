package mover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// slowMetadata holds up the client's metadata update after it has buffered a topic's first record, as a busy machine may.
type slowMetadata struct{ buffered chan struct{} }

func (h slowMetadata) OnProduceRecordPartitioned(*kgo.Record, int32) {
	close(h.buffered)
	time.Sleep(200 * time.Millisecond)
}

func TestAFlushDuringTheFirstMetadataUpdateSendsItsRecords(t *testing.T) {
	w := newWorld(t)
	w.topic("journal", 1, "delete")
	hook := slowMetadata{make(chan struct{})}
	writer, err := newWriter(w.connect(kgo.WithHooks(hook)), "", stepBytes)
	require.NoError(t, err)
	defer writer.producer.Close()

	writer.producer.Produce(t.Context(), &kgo.Record{Topic: "journal", Value: []byte("first")}, writer.acknowledged)
	<-hook.buffered
	require.NoError(t, writer.flush(t.Context()))
	require.Len(t, w.records("journal", 1), 1)
}
