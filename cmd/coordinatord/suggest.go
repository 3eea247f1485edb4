package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// maxSuggestions bounds the names in one "did you mean".
const maxSuggestions = 3

// nearest returns the names of which typed is most likely a misspelling: a few edits away, or with words missing or added.
func nearest(typed string, names []string) (best []string) {
	normal := strings.NewReplacer("_", "-", ".", "-")
	typed = normal.Replace(strings.ToLower(typed))
	const partial = 3 // the cost of missing or added words: more than that of any accepted typo
	least := partial
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		plain := normal.Replace(name)
		cost := distance(typed, plain)
		if cost > min(2, len(plain)/2) {
			if len(typed) < 3 || !strings.Contains("-"+plain, "-"+typed) && !strings.HasPrefix(typed, plain+"-") {
				continue
			}
			cost = partial
		}
		if cost < least {
			best, least = nil, cost
		}
		if cost == least {
			best = append(best, name)
		}
	}
	return best
}

// didYouMean is the end of an error message; it is empty without names.
func didYouMean(prefix string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + prefix + strings.Join(names[:min(len(names), maxSuggestions)], " or "+prefix) + "?"
}

// describers are the commands that show the state of a subject, for which users also try the words of describeWords.
var (
	describers = map[string][]string{
		"lanes":   {"groups describe", "lanes check", "lanes list"},
		"groups":  {"groups describe"},
		"views":   {"views describe"},
		"cluster": {"cluster members"},
	}
	describeWords = []string{"describe", "status", "show", "get", "info"}
)

// noSuchCommand is the argument check of a command that only has subcommands.
func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var children, deeper []string
	if slices.Contains(describeWords, args[0]) {
		deeper = slices.Clone(describers[cmd.Name()])
	}
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() {
			children = append(children, child.Name())
		}
		if slices.ContainsFunc(child.Commands(), func(c *cobra.Command) bool { return c.Name() == args[0] }) {
			deeper = append(deeper, child.Name()+" "+args[0])
		}
	}
	return usagef("unknown command %q for %q%s", args[0], cmd.CommandPath(), didYouMean("", append(deeper, nearest(args[0], children)...)))
}

func flagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return &usageError{err}
	}
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return noSuchCommand(cmd, args) // the flag is unknown only because the command is
	}
	typed := unknown.GetSpecifiedName()
	if oneDash := unknown.GetSpecifiedShortnames(); oneDash != "" {
		typed, _, _ = strings.Cut(oneDash, "=")
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return usagef("%w%s", err, didYouMean("--", nearest(typed, names)))
}
