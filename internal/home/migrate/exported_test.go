package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/image"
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
