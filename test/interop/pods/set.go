package pods

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A Set is the pods of one group. They end with the test. Only one goroutine at a time may use it.
type Set struct {
	Running []*Pod // oldest first. A loop over it may stop pods
	Static  bool   // each pod takes the first free instance id, as in a StatefulSet

	t       *testing.T
	watch   Watch
	command func(*Pod) *exec.Cmd
	started int
}

// NewSet returns a set without pods. It notes each start, stop and kill in the timeline of the watch.
func NewSet(t *testing.T, watch Watch, command func(*Pod) *exec.Cmd) *Set {
	return &Set{t: t, watch: watch, command: command}
}

// Start adds a pod.
func (s *Set) Start(side Side) *Pod {
	s.t.Helper()
	s.started++
	p := &Pod{Name: fmt.Sprint(side, "-pod-", s.started), Side: side}
	for i := 0; s.Static && p.Instance == ""; i++ {
		id := fmt.Sprint("instance-", i)
		if !slices.ContainsFunc(s.Running, func(other *Pod) bool { return other.Instance == id }) {
			p.Instance = id
		}
	}
	s.watch.Timeline.Step("start %s %s", p.Name, p.Instance)
	require.NoError(s.t, s.watch.Start(s.t.Context(), p, s.command(p)))
	s.t.Cleanup(p.Kill)
	s.Running = append(s.Running, p)
	return p
}

// Stop ends a pod by SIGTERM. After the grace period it sends SIGKILL, and returns an error.
func (s *Set) Stop(p *Pod, grace time.Duration) error {
	s.watch.Timeline.Step("stop %s", p.Name)
	ctx, cancel := context.WithTimeout(s.t.Context(), grace)
	defer cancel()
	s.remove(p)
	return p.Stop(ctx)
}

// Kill ends a pod by SIGKILL.
func (s *Set) Kill(p *Pod) {
	s.watch.Timeline.Step("kill %s", p.Name)
	s.remove(p)
	p.Kill()
}

func (s *Set) remove(p *Pod) {
	s.Running = slices.DeleteFunc(slices.Clone(s.Running), func(other *Pod) bool { return other == p })
}
