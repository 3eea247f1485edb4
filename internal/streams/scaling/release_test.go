package scaling

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const hourly = "billing-hourly-changelog"

func (w *world) createWindows(t *testing.T, client string) error {
	return w.Change(t.Context(), &scale.Change{Name: "billing", Renew: true, Creates: hourly, Windows: hourly, Client: client + "-admin"}, "")
}

func (w *world) repartitions() {
	w.group.Inputs = []string{"billing-pages-repartition", "orders"}
	w.group.Assigning = scale.Assigner{Member: "m", ClientID: "new-StreamThread-1-consumer", Generation: 7}
}

func TestNewWindowsAreWithheldFromTheLeaderThatAsksForThem(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.with(w.repartitions)
		require.ErrorIs(t, w.createWindows(t, "deposed"), scale.ErrWaiting)
		require.Empty(t, w.app().Refused, "the present leader may be of the old release")
		require.ErrorIs(t, w.createWindows(t, "new"), scale.ErrWaiting)
		require.Equal(t, scale.Releases{RefusedBy: "m", RefusedIn: 7}, w.app().Releases)
		require.NotNil(t, w.app().RefusedWindows())

		consent := scale.Change{App: *w.app()}
		consent.AcceptsLate, consent.Refused, consent.Releases = true, "", scale.Releases{}
		require.NoError(t, w.Change(t.Context(), &consent, ""))
		require.Nil(t, w.app().RefusedWindows())
		require.EqualValues(t, 7, w.app().Releases.RefusedIn, "that generation still lacks its changelog")
		require.NoError(t, w.createWindows(t, "new"))
		require.Equal(t, scale.Releases{Unchecked: scale.Traits{{Kind: scale.Stores, Name: hourly}}}, w.after(func() { w.group.Assigned = true }).Releases)
	})
}

func TestWindowsWithoutARepartitionTopicRunUnchecked(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.createWindows(t, "new"))
		require.Contains(t, w.app().UncheckedNote(), "the store of "+hourly)
		require.Contains(t, w.app().UncheckedNote(), "the windows of "+hourly, "a later release may put a repartition topic before them")
	})
}

func TestNoTraitIsStoredWhileADaemonCannotReadIt(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		w.internal, w.windowed = []string{"billing-old-changelog", "billing-sums-changelog"}, []string{"billing-old-changelog"}
		require.Zero(t, w.after(func() {
			w.outdated = true
			w.repartitions()
			w.group.Release = &scale.Verdict{Traits: scale.Traits{{Kind: scale.Reads, Name: "orders"}}, Classic: true}
		}).Releases)
		require.ErrorIs(t, w.createWindows(t, "new"), scale.ErrRefused)
		require.Zero(t, w.app().Releases)

		adopted := w.after(func() { w.outdated = false })
		require.True(t, adopted.Releases.Checked.Covers(scale.Trait{Kind: scale.Reads, Name: "orders"}))
		require.False(t, adopted.LacksWindows("billing-old-changelog"), "it is created again after a reset")
		require.True(t, adopted.LacksWindows("billing-sums-changelog"))
		require.Same(t, adopted, w.after(func() {}))
	})
}
