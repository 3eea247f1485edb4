package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// decodedAPIs returns the newest version of each API whose responses are decoded.
func decodedAPIs() map[int16]int16 {
	newest := map[int16]int16{keyAPIVersions: apiOf(keyAPIVersions).maxVersion}
	for key := range int16(len(apis)) {
		if a := apiOf(key); a.rewrite != nil {
			newest[key] = a.maxVersion
		}
	}
	return newest
}

// TestNoVersionIsOfferedThatIsNotRead: a broker of a later release must not have clients send what cannot be decoded, which would cost them
// their connection, or what names a view in a new place.
func TestNoVersionIsOfferedThatIsNotRead(t *testing.T) {
	d := &Directory{}
	for key := range int16(len(apis)) {
		if apiOf(key).inspect == nil || wire.ClassOf(key) == wire.Own {
			continue
		}
		_, newest, ok := d.forwardedVersions(key, 0, 1000)
		require.True(t, ok, kmsg.NameForKey(key))
		require.LessOrEqual(t, newest, kmsg.RequestForKey(key).MaxVersion(), kmsg.NameForKey(key))
	}
}

// TestEveryRowIsComplete: a function without its condition would never run, nor would the row of a hidden key.
func TestEveryRowIsComplete(t *testing.T) {
	for key := int16(-1); int(key) <= len(apis); key++ {
		a, name := apiOf(key), kmsg.NameForKey(key)
		require.Equal(t, a.inspect != nil, a.inspectIf != 0, name)
		require.Equal(t, a.edit != nil, a.editIf != 0, name)
		require.True(t, a == &opaque || wire.ClassOf(key) != wire.Hidden, name)
	}
}
