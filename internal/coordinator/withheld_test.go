package coordinator

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

func TestRefusalsOfTasksAreBoundedAndEnd(t *testing.T) {
	all, now := make(withheldTasks), time.Unix(1, 0)
	for i := range 2 * maxWithheld {
		all.note(now, &event.Notice{Kind: event.TasksWithheld, Group: strconv.Itoa(i)})
	}
	require.Len(t, all, maxWithheld)
	all.note(now.Add(withheldLife), &event.Notice{Kind: event.TasksWithheld, Group: "0", Reason: "again"})
	all.expire(now.Add(2 * withheldLife))
	require.Equal(t, withheldTasks{"0": {"again", now.Add(withheldLife)}}, all)
	all.note(now, &event.Notice{Kind: event.AssignmentStored, Group: "0"})
	require.Empty(t, all)
}
