package certs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecretsAsEditorsSaveThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	read := func(text string) (string, error) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return ReadSecret(path)
	}
	for text, want := range map[string]string{
		"pw": "pw", "pw\r\n": "pw", "pw\r": "pw", "pw\n\n\n": "pw", "pw\r\n \t\r\n": "pw", "\ufeffpw\r\n": "pw", " p w \n\n": " p w ", "p\nw\n": "p\nw",
	} {
		got, err := read(text)
		require.NoError(t, err, "%q", text)
		require.Equal(t, want, got)
	}
	for text, want := range map[string]string{"\n\n": "is empty", "\xff\xfep\x00w\x00": "UTF-16", "\xfe\xff\x00p\x00w": "UTF-16", "p\x00w\x00": "UTF-16"} {
		_, err := read(text)
		require.ErrorContains(t, err, want)
	}
}
