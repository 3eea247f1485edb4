package exactlyonce

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name, output, want string
		counts             bool
	}{
		{name: "right", output: "a=#1 b=#1 b=#2 a=#2"},
		{name: "right counts", output: "a=1#1 b=1#1 b=2#2 a=2#2", counts: true},
		{name: "repeated", output: "a=#1 a=#1", want: "key a: got #1, want #2"},
		{name: "repeated at the end", output: "a=#1 b=#1 b=#2 a=#2 a=#2", want: "key a: got #2, want #3"},
		{name: "out of order", output: "a=#2 a=#1 b=#1 b=#2", want: "key a: got #2, want #1"},
		{name: "last record lost", output: "a=#1 b=#1 b=#2", want: "key a: got 1 records, want 2"},
		{name: "key lost", output: "a=#1 a=#2", want: "key b: got 0 records, want 2"},
		{name: "record invented", output: "a=#1 b=#1 b=#2 a=#2 a=#3", want: "key a: got 3 records, want 2"},
		{name: "key invented", output: "c=#1", want: `key "c" is not in the input`},
		{name: "counted twice", output: "a=1#1 a=3#2", counts: true, want: "key a: got 3#2, want 2#2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := newJudge([]string{"a", "b"}, c.counts)
			var err error
			for record := range strings.FieldsSeq(c.output) {
				key, value, _ := strings.Cut(record, "=")
				err = cmp.Or(err, j.add(key, value))
			}
			if err = cmp.Or(err, j.complete(2)); c.want == "" {
				require.NoError(t, err)
			} else {
				require.EqualError(t, err, c.want)
			}
		})
	}
}
