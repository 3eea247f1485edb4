package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

func TestAnExportIsNoResetAfterTheDaemonsOffsetHasRisen(t *testing.T) {
	own := mirroredAt5(image.ClaimNone, at("t", 500, 7))
	own.Link.Looked = true
	onKafka := at("t", 500, 9) // a client has committed the second partition since
	own.Link = withCopied(own, ownOffsets(own), onKafka)
	own.Offsets[0].Partitions[0].Offset = 1000
	require.Equal(t, []Partition{{"t", 1}}, toTake(own, nil, onKafka).Sorted())
	require.Len(t, toTake(own, nil, at("t", 400, 9)), 2)
}

func TestAnExportIsNoResetAfterAViewsOffsetsHaveAdvanced(t *testing.T) {
	views := []*view.View{{Name: "v", Topic: "t", Partitions: 2, Factor: 2}}
	own, onKafka := mirroredAt5(image.ClaimNone, at("v", 9, 9, 9, 9)), at("t", 8, 9)
	own.Link.Looked = true
	own.Link = withCopied(own, folded(own, views), onKafka)
	require.Empty(t, toTake(own, views, onKafka))
	require.Equal(t, at("t", 7, 9), toTake(own, views, at("t", 7, 9)), "a later reset")
}
