package worker

import (
	"context"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// Headers that are added to a record in the dead-letter topic.
const (
	HeaderError     = "coordinatord.error"
	HeaderTopic     = "coordinatord.topic"
	HeaderPartition = "coordinatord.partition"
	HeaderOffset    = "coordinatord.offset"
	HeaderAttempts  = "coordinatord.attempts"
)

// maxErrorText bounds the error text in a header, in bytes.
const maxErrorText = 4096

// deadLetters writes records to the dead-letter topic. A key's records stay in order there, because one handler at a time writes them
// and waits for the broker's acknowledgement.
type deadLetters struct {
	cl    *kgo.Client
	topic string
	exact bool // the record becomes the output of its handler, and is written in the transaction
}

func (d *deadLetters) write(ctx context.Context, r *kgo.Record, i Info, cause error) error {
	text := truncate(cause.Error(), maxErrorText)
	headers := append([]kgo.RecordHeader{}, r.Headers...)
	for _, h := range [][2]string{
		{HeaderError, text},
		{HeaderTopic, i.Topic},
		{HeaderPartition, strconv.Itoa(int(i.Partition))},
		{HeaderOffset, strconv.FormatInt(i.Offset, 10)},
		{HeaderAttempts, strconv.Itoa(i.Attempt)},
	} {
		headers = append(headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	letter := &kgo.Record{Topic: d.topic, Key: r.Key, Value: r.Value, Headers: headers}
	if d.exact {
		return engine.ProduceDeadLetter(ctx, letter)
	}
	err := d.cl.ProduceSync(ctx, letter).FirstErr()
	if isStaleTopicID(err) {
		d.cl.PurgeTopicsFromClient(d.topic)
	}
	return err
}

// truncate truncates text to at most the given number of bytes, at a character boundary.
func truncate(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	for maxBytes > 0 && !utf8.RuneStart(text[maxBytes]) {
		maxBytes--
	}
	return text[:maxBytes]
}
