package mover

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
)

const oneYear, tenYears = "31536000000", "315360000000"

func (a *scaled) endsRetention() []RaisedRetention {
	ended, err := a.command(nil).application().EndRetention(a.t.Context())
	require.NoError(a.t, err)
	return ended.Changelogs
}

func (a *scaled) editJournal(edit func(*journal.Progress)) {
	client := a.connect()
	text, err := logread.LastValue(a.t.Context(), client, journal.Topic("app"))
	require.NoError(a.t, err)
	j, err := journal.Parse(text)
	require.NoError(a.t, err)
	edit(j.Stores[counts])
	text, _ = json.Marshal(j)
	require.NoError(a.t, client.ProduceSync(a.t.Context(), &kgo.Record{Topic: journal.Topic("app"), Key: []byte("app"), Value: text}).FirstErr())
}

func TestTheOriginalRetentionReturnsAfterTwoScalings(t *testing.T) {
	a := newScaled(t, 1)
	brokerDefault := a.setting(hourly, deleteRetentionConfig)
	a.scales(2)
	require.Equal(t, oneYear, a.setting(counts, deleteRetentionConfig))
	a.request.TombstoneRetention = journal.UnjournaledRetention
	a.diesAt("cut", 4)
	_, err := a.command(nil).application().EndRetention(t.Context())
	require.ErrorContains(t, err, "not finished")
	a.scales(4)
	require.Equal(t, tenYears, a.setting(counts, deleteRetentionConfig))

	require.Len(t, a.endsRetention(), 2)
	require.Equal(t, "0", a.setting(counts, deleteRetentionConfig))
	require.Equal(t, brokerDefault, a.setting(hourly, deleteRetentionConfig))
	require.Empty(t, a.endsRetention())
	a.kafka.Compact()
	a.scales(8)
}

func TestTheRetentionOfAnEarlierReleaseStaysUntilItIsEnded(t *testing.T) {
	a := newScaled(t, 1)
	a.request.TombstoneRetention = journal.UnjournaledRetention
	a.scales(2)
	a.editJournal(func(p *journal.Progress) { p.Tombstones = nil })
	a.request.TombstoneRetention = 0
	a.scales(4)
	require.Equal(t, tenYears, a.setting(counts, deleteRetentionConfig))
	require.Contains(t, a.endsRetention(), RaisedRetention{Changelog: counts, Present: journal.UnjournaledRetention.Milliseconds()})
}

func TestACopyAsOldAsTheRetentionIsMadeAgain(t *testing.T) {
	a := newScaled(t, 1)
	a.diesAt("warming", 2)
	a.editJournal(func(p *journal.Progress) { p.Tombstones.Since = time.Now().Add(-DefaultTombstoneRetention).UnixMilli() })
	a.diesAt("Deleting an outdated copy 1", 2)
	a.scales(2)
}

// Kafka may refuse the default, and the application is down.
func TestAResumptionAfterTheCutoverKeepsTheChosenRetention(t *testing.T) {
	a := newScaled(t, 1)
	a.request.TombstoneRetention = 2 * day
	a.diesAt("cut", 2)
	a.request.TombstoneRetention = 0
	a.scales(2)
	require.Equal(t, "172800000", a.setting(counts, deleteRetentionConfig))
}

func TestTheChosenRetentionStaysUntilItIsNamedOrEnded(t *testing.T) {
	a := newScaled(t, 1)
	a.request.TombstoneRetention = 2 * day
	a.scales(2)
	a.request.TombstoneRetention = 0
	a.scales(4)
	require.Equal(t, "172800000", a.setting(counts, deleteRetentionConfig))
	a.endsRetention()
	a.kafka.Compact()
	a.scales(8)
	require.Equal(t, oneYear, a.setting(counts, deleteRetentionConfig))
}
