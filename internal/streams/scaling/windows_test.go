package scaling

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func TestRefusedWindowsAreShownUntilARollbackOrConsent(t *testing.T) {
	inScaledWorld(t, func(t *testing.T, w *world) {
		const remedy = "streams scale billing --factor 2 --accept-late-records"
		create := func() error {
			return w.Change(t.Context(), &scale.Change{Name: "billing", Renew: true, Windows: "billing-hourly-changelog"}, "")
		}
		require.ErrorIs(t, create(), scale.ErrRefused)
		w.after(func() { w.follows = true })
		require.Contains(t, w.Withheld(w.after(func() { w.follows = false })), remedy, "after an election")
		require.Empty(t, w.Withheld(w.after(func() { w.group.Assigned = true })))

		w.with(func() { w.group.Assigned = false })
		require.ErrorIs(t, create(), scale.ErrRefused)
		require.NoError(t, w.enter(scale.Open))
		require.Contains(t, w.Withheld(w.app()), remedy, "after another command")
		consent := scale.Change{App: *w.app()}
		consent.AcceptsLate = true
		require.NoError(t, w.Change(t.Context(), &consent, ""))
		require.Empty(t, w.Withheld(w.app()))
		require.NoError(t, create())
	})
}
