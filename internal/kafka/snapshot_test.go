package kafka

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRestoreRefusesDamage(t *testing.T) {
	d := idleDirectory(t, testPorts)
	d.table.Store(tableOf(testPorts, 1))
	d.NoteVersions(1, brokerVersions())
	name := "t"
	d.topics.restore([]topic{topicOf(&kmsg.MetadataResponseTopic{Topic: &name, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)})})
	kept := string(d.Snapshot())
	require.NoError(t, bareDirectory().Restore([]byte(kept)))
	for n := range len(kept) {
		again := bareDirectory()
		require.Error(t, again.Restore([]byte(kept[:n])))
		require.Empty(t, again.Table().IDs())
	}
	for good, broken := range map[string]string{
		`"format":1`:    `"format":2`,
		`"brokers":[`:   `"brokers":[],"x":[`,
		`"port":9092`:   `"port":0`,
		`"host":"real"`: `"host":""`,
		`"id":1`:        `"id":-1`,
		`"version":4`:   `"version":9`,
		`"body":"`:      `"body":"` + base64.StdEncoding.EncodeToString([]byte{0, 0, 255, 255, 255, 255, 15, 0, 0}),
		`"topics":["`:   `"topics":["` + base64.StdEncoding.EncodeToString([]byte{0, 0, 0, 0, 255, 255, 255, 255, 15}),
		`"cluster_id"`:  `"cluster"`,
	} {
		bad := strings.Replace(kept, good, broken, 1)
		require.NotEqual(t, kept, bad, good)
		again := bareDirectory()
		require.Error(t, again.Restore([]byte(bad)), "%s", broken)
		require.Empty(t, again.Table().IDs())
		require.Nil(t, again.versions.get(1))
	}
}

// bareDirectory has no client: it cannot ask, but it is made in no time.
func bareDirectory() *Directory {
	d := &Directory{cfg: DirectoryConfig{Ports: testPorts}}
	d.table.Store(&Table{ports: testPorts})
	d.topics.init(d)
	return d
}

func FuzzRestore(f *testing.F) {
	d := idleDirectory(f, testPorts)
	d.table.Store(tableOf(testPorts, 1, 2))
	d.versions.put(1, brokerVersions())
	name := "t"
	d.topics.restore([]topic{topicOf(&kmsg.MetadataResponseTopic{Topic: &name, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)})})
	f.Add(d.Snapshot())
	f.Add([]byte(`{"format":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		again := bareDirectory()
		if again.Restore(data) != nil {
			require.Empty(t, again.Table().IDs())
			return
		}
		// What was taken can be kept and taken again.
		kept := again.Snapshot()
		third := bareDirectory()
		require.NoError(t, third.Restore(kept))
		require.Equal(t, string(kept), string(third.Snapshot()))
	})
}
