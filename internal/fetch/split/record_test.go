package split

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FuzzHeader compares the header that a record is ordered by with Kafka's lastHeader, and cuts the record short.
func FuzzHeader(f *testing.F) {
	f.Add("invoice", []byte("17"), "invoice", []byte("18"), false, uint8(0))
	f.Add("invoice", []byte("17"), "invoice", []byte{}, true, uint8(3))
	f.Add("invoice", []byte{}, "trace", []byte("x"), false, uint8(9))
	f.Fuzz(func(t *testing.T, name string, value []byte, laterName string, laterValue []byte, laterIsNull bool, cut uint8) {
		value, laterValue = append([]byte{}, value...), append([]byte{}, laterValue...)
		if laterIsNull {
			laterValue = nil
		}
		r := kmsg.Record{Key: []byte("key"), Value: value, Headers: []kmsg.Header{{Key: name, Value: value}, {Key: laterName, Value: laterValue}}}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		raw := r.AppendTo(nil)
		decoded, err := next(raw)
		require.NoError(t, err)
		want, afterKey := value, raw[decoded.afterKey:]
		if laterName == name {
			want = laterValue
		}
		require.Equal(t, want, lastHeader(afterKey, name))
		require.Nil(t, lastHeader(afterKey, name+laterName+"."))
		lastHeader(afterKey[:min(int(cut), len(afterKey))], name)
		lastHeader(value, name)
	})
}
