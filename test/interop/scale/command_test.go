package scale

import (
	"fmt"
	"slices"
	"strings"
)

func (a *application) scaleArgs(factor int, flags ...string) []string {
	args := []string{"streams", "scale", a.id, "--factor", fmt.Sprint(factor)}
	if stopped := a.instances != nil && len(a.instances) == 0; a.client != streamsProtocol || stopped { // a daemon that restarts forgets what was sent
		args = append(args, a.described.Flag())
	}
	return slices.Concat(args, a.flags, flags)
}

// scaleArgsWithout returns the arguments for the factor 2, but for one flag.
func (a *application) scaleArgsWithout(flag string) []string {
	return slices.DeleteFunc(a.scaleArgs(2), func(arg string) bool { return strings.HasPrefix(arg, flag) })
}

func (a *application) scale(factor int, flags ...string) {
	a.T.Helper()
	a.Must(a.scaleArgs(factor, flags...)...)
	a.note("%s is scaled by %d", a.id, factor)
}

// grows scales a running application, and waits until the new tasks work.
func (a *application) grows(factor int, flags ...string) {
	a.T.Helper()
	a.scale(factor, flags...)
	a.runsWith(factor * partitions)
}
