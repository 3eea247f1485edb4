package laneconfig

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseKeyChangeRefuses(t *testing.T) {
	for text, says := range map[string]string{
		`{"op":"drop","topic":"t"}`:                 "op must be",
		`{"op":"retry","topik":"t"}`:                "unknown field",
		`{"op":"retry","slot":7}`:                   "legal topic name",
		`{"op":"park","topic":"t","offset":-1}`:     "negative",
		`{"op":"skip","topic":"t","from":3,"to":3}`: "at least one offset",
	} {
		_, err := ParseKeyChange(text)
		require.ErrorContains(t, err, says, text)
	}
}

// An accepted change reaches the leader as it is.
func FuzzParseKeyChange(f *testing.F) {
	f.Add(`{"op":"retry"}`)
	f.Add(`{"op":"skip","topic":"t","partition":1,"slot":2,"offset":0,"from":3,"to":4}`)
	f.Fuzz(func(t *testing.T, text string) {
		first, err := ParseKeyChange(text)
		if err != nil {
			return
		}
		sent, _ := json.Marshal(first)
		second, err := ParseKeyChange(string(sent))
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}

func TestEachPartitionRepeatsOnce(t *testing.T) {
	l := Keys{Keys: []ParkedKey{{Repeats: 5}, {Repeats: 3}, {Partition: 1, Repeats: 20}, {Topic: "u", Partition: 1, Repeats: 100}}}
	require.EqualValues(t, 125, l.Repeats())
}
