package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// attention requests the groups that need attention. A failure becomes part of the list, and leaves time for the rest of the status.
func (c *clientFlags) attention(ctx context.Context, cluster *httpapi.Cluster) (a httpapi.Attention) {
	cause := "no leader is known"
	if cluster.LeaderID != 0 {
		ctx, cancel := context.WithTimeout(ctx, c.timeout/2)
		defer cancel()
		err := c.get(ctx, httpapi.AttentionPath, &a)
		if err == nil {
			return a
		}
		cause = err.Error()
	}
	return httpapi.Attention{Items: []attention.Item{}, Unknown: []string{cause}}
}

// connectionFlags returns the flags, each after a space, with which another command reaches the daemon that this one has reached.
func (a *app) connectionFlags(cmd *cobra.Command) string {
	var words []string
	for _, word := range a.commandWords(cmd, nil, "output") {
		name, _, _ := strings.Cut(word, "=")
		if strings.HasPrefix(name, "--") && !slices.Contains([]string{"--short", "--timeout", "--verbose", "--" + groupFlag}, name) {
			words = append(words, word)
		}
	}
	// Commands that use another port take --http only from the command line.
	if from := a.sources[httpFlag]; (from == sourceFile || from == sourceEnvironment) && a.namingFlag(cmd.Flags(), httpFlag) == httpFlag {
		words = append(words, "--"+httpFlag+"="+cmd.Flags().Lookup(httpFlag).Value.String())
	}
	if len(words) == 0 {
		return ""
	}
	return " " + shellLine(words)
}

// maxUnguardedShown bounds the entries of a problem that an outage of Kafka gives to all groups at once.
const maxUnguardedShown = 10

func attentionText(l *attention.List) string {
	var text strings.Builder
	switch {
	case len(l.Items) > 0:
		text.WriteString("needs attention:\n")
	case len(l.Unknown) > 0:
		text.WriteString("needs attention: not known\n")
	default:
		text.WriteString("needs attention: no group\n")
	}
	unguarded := 0
	for _, item := range l.Items {
		if item.Problem == attention.Unguarded {
			unguarded++
			if unguarded > maxUnguardedShown {
				continue
			}
		}
		problem := strings.ReplaceAll(string(item.Problem), "_", " ")
		fmt.Fprintf(&text, "  %s: %s\n    %s\n", attention.ShellWord(item.Group), printable(problem+": "+item.Detail), printable(item.Next))
	}
	if more := unguarded - maxUnguardedShown; more > 0 {
		fmt.Fprintf(&text, "  and %s; --output json lists them\n", attention.Count(more, "more unguarded group"))
	}
	if l.Omitted > 0 {
		fmt.Fprintf(&text, "  and %d more\n", l.Omitted)
	}
	for _, reason := range l.Unknown {
		fmt.Fprintf(&text, "  note: %s\n", printable(reason))
	}
	return text.String()
}
