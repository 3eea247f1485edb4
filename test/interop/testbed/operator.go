package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// An Operator runs commands beside the applications of a bed, and waits for their effects. Unlike [Bed.Command] it adds no login.
type Operator struct {
	*Bed
	Patience   time.Duration // for one command or one event
	Pause      time.Duration // between two looks at a condition; by default Interval
	Transcript io.Writer     // gets each command with its output; may be nil
}

// Run runs the daemon's binary with exactly these arguments, and returns all that it prints. A command that does not end fails the test.
func (o Operator) Run(args ...string) (string, error) {
	o.T.Helper()
	ctx, cancel := context.WithTimeout(o.T.Context(), o.Patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, Binary(), args...).CombinedOutput()
	if o.Transcript != nil {
		fmt.Fprintf(o.Transcript, "%s %q: %v\n%s\n", time.Now().Format(time.TimeOnly), args, err, out)
	}
	require.NoError(o.T, ctx.Err(), "%q does not end: %s", args, out)
	return string(out), err
}

// Try is [Operator.Run] with the daemons as --bootstrap.
func (o Operator) Try(args ...string) (string, error) {
	o.T.Helper()
	return o.Run(slices.Concat(args, []string{"--bootstrap", o.Daemons.Bootstrap()})...)
}

// Must is [Operator.Try] for a command that has to succeed.
func (o Operator) Must(args ...string) string {
	o.T.Helper()
	out, err := o.Try(args...)
	require.NoError(o.T, err, "%q: %s", args, out)
	return out
}

// Until is [Until] with the operator's patience.
func (o Operator) Until(event string, check func() error) {
	o.T.Helper()
	Until(o.T, o.Patience, cmp.Or(o.Pause, Interval), event, check)
}

// EndOffsets returns the log ends of topics at Kafka.
func (o Operator) EndOffsets(topics ...string) kadm.ListedOffsets {
	o.T.Helper()
	return o.Offsets(o.Admin().ListEndOffsets, topics...)
}

// Offsets repeats one of the admin client's methods that list offsets, until each partition has answered.
func (o Operator) Offsets(list func(context.Context, ...string) (kadm.ListedOffsets, error), topics ...string) (listed kadm.ListedOffsets) {
	o.T.Helper()
	o.Until("Kafka lists offsets", func() (err error) {
		listed, err = list(o.T.Context(), topics...)
		return errors.Join(err, listed.Error())
	})
	return listed
}
