package journal

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestARunsTopicsAreToldFromThoseOfOtherApplications(t *testing.T) {
	own := ForBackup.Topic("shop", "K3J2H4G5ABCDEFGH")
	details := kadm.TopicDetails{}
	for _, name := range []string{own, own + "-12", own + "-changelog", "shop-scale-backup-sums", "work" + own, ForUndo.Topic("shop", "K3J2H4G5")} {
		details[name] = kadm.TopicDetail{Topic: name}
	}
	require.Equal(t, []string{"shop-scale-backup-k3j2h4g5", "shop-scale-backup-k3j2h4g5-12"}, ForBackup.Topics("shop", details))
}

func FuzzParseManifest(f *testing.F) {
	f.Add([]byte(`{"version":1,"parts":[{"topic":"a","role":"changelog","partitions":2,"sources":[{"topic":"b","ends":[1,2]}]}],"offsets":[{"topic":"c","p":1,"at":3}]}`))
	f.Add([]byte(`{"version":1,"parts":[{"role":"changelog","partitions":2,"sources":[{"ends":[1]}]}]}`))
	f.Add([]byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := ParseManifest(text)
		if err != nil {
			return
		}
		require.Equal(t, ManifestVersion, m.Version)
		for _, p := range m.Parts {
			require.Len(t, p.Sources[0].Ends, int(p.Partitions))
		}
	})
}
