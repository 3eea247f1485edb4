package lanelogs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each member has its own pipe, so a former owner's last lines may be read after its successor's first.
func TestDeliveriesAreOrderedByTheMembersTimes(t *testing.T) {
	var g group
	g.receive(2, []byte(`{"t":20,"event":"record","offset":8,"key":"k"}`))
	g.receive(2, []byte(`{"t":20,"event":"record","offset":7,"key":"k"}`))
	g.receive(3, []byte(`{"event":"record","offset":1,"key":"k"}`))
	g.receive(1, []byte(`{"t":10,"event":"record","offset":9,"key":"k"}`))
	var offsets []int64
	for _, d := range g.ordered() {
		offsets = append(offsets, d.offset)
	}
	require.Equal(t, []int64{9, 8, 7, 1}, offsets)
}
