package kafka

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOAuthExtensionsAreSent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte("t\n"), 0o600))
	for _, s := range []Security{{Token: "t"}, {TokenFile: file}} {
		s.Extensions = "logicalCluster=lkc-1, pool = a=b"
		mechanism, err := s.oauthBearer()
		require.NoError(t, err)
		_, message, err := mechanism.Authenticate(t.Context(), "")
		require.NoError(t, err)
		require.Equal(t, "n,,\x01auth=Bearer t\x01logicalCluster=lkc-1\x01pool=a=b\x01\x01", string(message))
	}
}

func TestOAuthExtensionsAreChecked(t *testing.T) {
	for _, text := range []string{"a", "a=", "=b", "a=b,", "extension_a=b", "auth=b", "a=b,a=c", "a=b\x01c=d", "a=é"} {
		_, err := ParseOAuthExtensions(text)
		require.Error(t, err, text)
	}
}
