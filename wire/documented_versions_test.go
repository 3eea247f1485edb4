package wire

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheProtocolPageListsTheOfferedVersions(t *testing.T) {
	page, err := os.ReadFile("krframe/PROTOCOL.md")
	require.NoError(t, err)
	offered := map[kmsg.Key]Range{kmsg.ApiVersions: {Max: APIVersionsMax}}
	for _, r := range OwnKeys() {
		offered[kmsg.Key(r.Key)] = r
	}
	for _, key := range []kmsg.Key{kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.JoinGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.SyncGroup, kmsg.ApiVersions} {
		require.Regexp(t, fmt.Sprintf(`%s \(%d\)[^|\n]*\| %d to %d \|`, key.Name(), key, offered[key].Min, offered[key].Max), string(page))
	}
}
