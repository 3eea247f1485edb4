package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manCommand writes roff itself: cobra's generator reads help texts as Markdown, which garbles names such as __consumer_offsets.
func (a *app) manCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIRECTORY",
		Short:   "Write a man page for each command into a directory",
		Example: "  coordinatord man ~/.local/share/man/man1",
		Hidden:  true,
		Args:    cobra.ExactArgs(1),
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			date, err := a.manDate()
			if err != nil {
				return err
			}
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			return writeManPages(args[0], cmd.Root(), date)
		}),
	}
}

// manDate is today, or SOURCE_DATE_EPOCH in a reproducible build.
func (a *app) manDate() (time.Time, error) {
	for _, kv := range a.env {
		if epoch, ok := strings.CutPrefix(kv, "SOURCE_DATE_EPOCH="); ok && epoch != "" {
			seconds, err := strconv.ParseInt(epoch, 10, 64)
			if err != nil {
				return time.Time{}, usagef("SOURCE_DATE_EPOCH: %q is not a number of seconds since 1970", epoch)
			}
			return time.Unix(seconds, 0).UTC(), nil
		}
	}
	return time.Now(), nil
}

func writeManPages(dir string, cmd *cobra.Command, date time.Time) error {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			if err := writeManPages(dir, sub, date); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(manPage(cmd, date)), 0o644)
}

func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func manPage(cmd *cobra.Command, date time.Time) string {
	var page, commands, options strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&commands, ".TP\n.BR %s (1)\n%s\n", roff(manName(sub)), roff(sub.Short))
		}
	}
	for _, flags := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
		flags.VisitAll(func(f *pflag.Flag) { options.WriteString(manOption(f)) })
	}
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&page, ".SH %s\n%s\n", title, strings.TrimSuffix(body, "\n"))
		}
	}
	fmt.Fprintf(&page, ".TH %s 1 %s \"coordinatord %s\"\n.nh\n.ad l\n", strings.ToUpper(manName(cmd)), date.Format(time.DateOnly), version())
	section("NAME", roff(manName(cmd)+" - "+cmd.Short))
	section("SYNOPSIS", roff(cmd.UseLine()))
	section("DESCRIPTION", manParagraphs(cmd.Long))
	section("COMMANDS", commands.String())
	section("OPTIONS", options.String())
	section("EXIT STATUS", fmt.Sprintf("%d on success, %d on failure, %d for an invalid command line or setting.", exitOK, exitFailed, exitUsage))
	section("EXAMPLES", manParagraphs(cmd.Example))
	if cmd.HasParent() {
		section("SEE ALSO", ".BR "+roff(manName(cmd.Parent()))+" (1)")
	}
	return page.String()
}

func manOption(f *pflag.Flag) string {
	if f.Hidden {
		return ""
	}
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	value, usage := pflag.UnquoteUsage(f)
	if value != "" {
		value = ` \fI` + roff(value) + `\fR`
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) && !strings.Contains(usage, "(default ") {
		usage += " (default " + f.DefValue + ")"
	}
	return fmt.Sprintf(".TP\n\\fB%s\\fR%s\n%s\n", roff(name), value, roff(usage))
}

// manParagraphs lets prose reflow, and keeps the lines of paragraphs with indentation: tables and command lines.
func manParagraphs(text string) string {
	paragraphs := strings.Split(roff(strings.Trim(text, "\n")), "\n\n")
	for i, p := range paragraphs {
		if strings.Contains("\n"+p, "\n ") {
			paragraphs[i] = ".nf\n" + p + "\n.fi"
		}
	}
	return strings.Join(paragraphs, "\n.PP\n")
}

// roffEscapes has the characters that roff interprets, or replaces by typographic ones that a shell does not understand.
var roffEscapes = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '~': `\(ti`, '^': `\(ha`}

// roff escapes text so that it is printed as it is.
func roff(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case roffEscapes[r] != "":
			b.WriteString(roffEscapes[r])
		case r == '.' && (i == 0 || text[i-1] == '\n'):
			b.WriteString(`\&.`)
		case r > unicode.MaxASCII:
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
