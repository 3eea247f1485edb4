package admin

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The file has a request and a response of each operation, with all fields set. Daemons of other releases send and expect these.
func TestMessagesDoNotChange(t *testing.T) {
	golden, err := os.ReadFile("testdata/messages.jsonl")
	require.NoError(t, err)
	for i, line := range strings.Split(strings.TrimSpace(string(golden)), "\n") {
		message := []any{new(request), new(response)}[i%2]
		require.NoError(t, json.Unmarshal([]byte(line), message))
		encoded, err := json.Marshal(message)
		require.NoError(t, err)
		require.JSONEq(t, line, string(encoded))
	}
}
