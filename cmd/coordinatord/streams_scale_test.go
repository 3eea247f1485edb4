package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func TestOnlyYesConfirms(t *testing.T) {
	for answer, confirmed := range map[string]bool{"y\n": true, "Yes \n": true, "\n": false, "no\n": false, "": false} {
		require.Equal(t, confirmed, confirm(t.Context(), strings.NewReader(answer), io.Discard, "Go on?") == nil, "%q", answer)
	}
}

func TestProgressBar(t *testing.T) {
	var out strings.Builder
	bar := progressBar{w: &out, redraw: true}
	bar.Progress("Copying", 1, 3)
	bar.Phase(scale.Cut)
	require.Equal(t, eraseLine+"Copying [==========                    ] 33 %"+eraseLine+"phase: cut\n", out.String())
}
