package serve

import (
	"maps"
	"sync"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// TaskStarts notes where levelling tasks begin to read. Nothing else shows whether one without a commit is slow, or has skipped its
// records by auto.offset.reset=latest. It is safe for concurrent use.
type TaskStarts struct {
	mu    sync.Mutex
	byApp map[string]map[string]scale.Starts // and by input
}

// Reset begins the notes of an application, which must be paused.
func (t *TaskStarts) Reset(app string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byApp == nil {
		t.byApp = map[string]map[string]scale.Starts{}
	}
	t.byApp[app] = map[string]scale.Starts{}
}

func (t *TaskStarts) note(app, input string, task int32, offset int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	inputs := t.byApp[app]
	if inputs == nil {
		return
	}
	if inputs[input] == nil {
		inputs[input] = scale.Starts{}
	}
	inputs[input].Lower(task, offset)
}

// Of returns a copy of the notes of an input; nil before the application's first [TaskStarts.Reset].
func (t *TaskStarts) Of(app, input string) scale.Starts {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byApp[app] == nil {
		return nil
	}
	starts := scale.Starts{}
	maps.Copy(starts, t.byApp[app][input])
	return starts
}
