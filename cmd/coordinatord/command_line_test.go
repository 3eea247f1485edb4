package main

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestAPrintedCommandIsQuotedAndHasNoSecret(t *testing.T) {
	a := &app{sources: map[string]source{}}
	cmd := a.streamsScaleCommand()
	require.NoError(t, cmd.ParseFlags([]string{"--client-id", "it's $HOME", "--client-id=b", "--dry-run", "--kafka-sasl-password=hunter2", "--yes"}))
	cmd.Flags().Visit(func(f *pflag.Flag) { a.sources[f.Name] = sourceCommandLine })
	require.Equal(t, `scale shop --client-id='it'\''s $HOME' --client-id=b --kafka-sasl-password=SECRET --yes`, shellLine(a.commandWords(cmd, []string{"shop"}, "dry-run")))
}
