package scale

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// try runs a command against the daemons, and returns all that it prints.
func (r *row) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, testbed.Binary(), append(args, "--bootstrap", r.Daemons.Bootstrap())...).CombinedOutput()
	fmt.Fprintf(r.logFile("commands"), "%s %q: %v\n%s\n", time.Now().Format(time.TimeOnly), args, err, out)
	require.NoError(r.T, ctx.Err(), "%q does not end: %s", args, out)
	return string(out), err
}

// must is try for a command that has to succeed.
func (r *row) must(args ...string) string {
	r.T.Helper()
	out, err := r.try(args...)
	require.NoError(r.T, err, "%q: %s", args, out)
	return out
}

func (a *application) scaleArgs(factor int, flags ...string) []string {
	return slices.Concat([]string{"streams", "scale", a.id, "--factor", fmt.Sprint(factor)}, a.flags, flags)
}

// scaleArgsWithout returns the arguments for the factor 2, but for one flag.
func (a *application) scaleArgsWithout(flag string) []string {
	return slices.DeleteFunc(a.scaleArgs(2), func(arg string) bool { return strings.HasPrefix(arg, flag) })
}

func (a *application) scale(factor int, flags ...string) {
	a.T.Helper()
	a.must(a.scaleArgs(factor, flags...)...)
	a.note("%s is scaled by %d", a.id, factor)
}

// grows scales a running application, and waits until the new tasks work.
func (a *application) grows(factor int, flags ...string) {
	a.T.Helper()
	a.scale(factor, flags...)
	a.runsWith(factor * partitions)
}
