package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover"
)

// streamsCommand is no parentCommand: without a subcommand it prints its help and succeeds, like the root.
func (a *app) streamsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "streams",
		Short: "Give a Kafka Streams application more tasks than partitions",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.streamsScaleCommand(), a.streamsUndoCommand(), a.streamsEndRetentionCommand(), a.streamsExportCommand(), a.streamsForgetCommand())
	return cmd
}

// oneApplication checks the arguments of a command that takes an application.id.
func oneApplication(_ *cobra.Command, args []string) error {
	switch {
	case len(args) != 1:
		return usagef("name one application, by its application.id")
	case !applicationID.MatchString(args[0]):
		return usagef("%q is not a valid application.id: use up to 200 letters, digits, '.', '_' and '-'", args[0])
	}
	return nil
}

// unlimitedTime makes --timeout optional: a limit that passes after the cutover would leave the application down.
func (c *clientFlags) unlimitedTime(cmd *cobra.Command) {
	flag := cmd.Flags().Lookup("timeout")
	c.timeout, flag.DefValue = 0, "0"
	flag.Usage += " (default none)"
	onlyOnCommandLine(cmd, "timeout")
}

func onlyOnCommandLine(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		_ = cmd.Flags().SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
}

// withDaemon calls use with a client for a [mover.Application], within --timeout if that is set.
func (c *clientFlags) withDaemon(ctx context.Context, use func(context.Context, *kgo.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.timeout != 0 {
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	client, err := c.client(mover.FreshMetadata(), kgo.RetryTimeout(30*time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	// This only explains a wrong address or login. A daemon that does not respond may be one of several.
	ping, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	if err := client.Ping(ping); err != nil && ping.Err() == nil {
		return c.explain(err)
	}
	return use(ctx, client)
}

// ask shows a plan and asks for consent, if the command was started on a terminal. Its output may be redirected.
func (a *app) ask(ctx context.Context, question string, show func(*app) error) error {
	if _, ofProcess := a.stderr.(*os.File); !ofProcess || !isTerminal(os.Stdin) {
		return nil
	}
	if err := show(&app{stdout: a.stderr}); err != nil {
		return err
	}
	return confirm(ctx, os.Stdin, a.stderr, "\n"+question)
}

// confirm fails unless the operator answers yes.
func confirm(ctx context.Context, in io.Reader, out io.Writer, question string) error {
	fmt.Fprintf(out, "%s [y/N] ", question)
	answers := make(chan string, 1)
	go func() { // a read from the terminal cannot be interrupted, and ends with the process
		line, _ := bufio.NewReader(in).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		if answer == "y" || answer == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("not confirmed: nothing has been changed")
}

// printList prints nothing without items.
func (a *app) printList(heading string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(a.stdout, "\n%s:\n- %s\n", heading, strings.Join(items, "\n- "))
	}
}

func (a *app) printInputs(inputs []mover.InputReport) error {
	t := table{heading: []string{"INPUT", "PARTITIONS", "TASKS"}}
	for _, in := range inputs {
		t.add(in.Name, in.Partitions, in.Tasks)
	}
	return a.printTable(&t)
}
