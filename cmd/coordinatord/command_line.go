package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

// commandWords returns the command line of cmd without one flag. A secret is replaced by a placeholder.
func (a *app) commandWords(cmd *cobra.Command, args []string, without string) []string {
	words := slices.Concat(strings.Fields(cmd.CommandPath()), args)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch list, isList := f.Value.(pflag.SliceValue); {
		case f.Name == without || a.sources[f.Name] != sourceCommandLine:
		case isList:
			for _, value := range list.GetSlice() {
				words = append(words, "--"+f.Name+"="+value)
			}
		case f.NoOptDefVal != "" && f.Value.String() == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		case f.Annotations[secret] != nil:
			words = append(words, "--"+f.Name+"=SECRET")
		default:
			words = append(words, "--"+f.Name+"="+f.Value.String())
		}
	})
	return words
}

// shellLine joins words, and quotes the values of flags for a shell.
func shellLine(words []string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		parts := strings.Split(word, "=")
		for j, part := range parts {
			parts[j] = attention.ShellWord(part)
		}
		quoted[i] = strings.Join(parts, "=")
	}
	return strings.Join(quoted, " ")
}
