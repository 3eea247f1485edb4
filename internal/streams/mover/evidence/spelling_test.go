package evidence

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSketchesOfManyKeysStaySmallAndComparable(t *testing.T) {
	const keys = 5 * sketchKeys
	var store, input Sketch
	for n := range keys {
		store.Add(fmt.Append(nil, "user", n))
		input.Add(fmt.Append(nil, "USER", keys-n))
	}
	require.LessOrEqual(t, len(store.keys), sketchKeys)
	_, _, found := store.Respelt(&input)
	require.True(t, found)
}
