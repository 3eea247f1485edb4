package laneconfig

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParsePauseChange(t *testing.T) {
	c, err := ParsePauseChange("TRUE")
	require.NoError(t, err)
	require.True(t, c.Paused)
	for _, bad := range []string{"", "yes", "null", `{"pause":true}`, `{"paused":true,"token":1}`, `{"paused":true,"millis":5}`, `{"renew":true}`, "{}{}"} {
		_, err := ParsePauseChange(bad)
		require.Error(t, err, bad)
	}
}

func FuzzParsePauseChange(f *testing.F) {
	f.Add("false")
	f.Add(`{"paused":true,"reason":"r","token":1,"millis":5,"renew":true}`)
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParsePauseChange(text)
		if err != nil {
			return
		}
		encoded, err := json.Marshal(c)
		require.NoError(t, err)
		again, err := ParsePauseChange(string(encoded))
		require.NoError(t, err)
		require.Equal(t, c, again)
	})
}
