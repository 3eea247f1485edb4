package tasks

// AssignorName is the assignor's name in group configs and descriptions.
const AssignorName = "sticky"

// Subtopology has the tasks 0 to Tasks-1.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool // it has a changelog
}

// Member is a stream thread. Its sets may name tasks that no longer exist.
type Member struct {
	Process string
	Target  Roles // its previous target
	// Held is what it is assigned now, with the tasks that it has yet to revoke.
	Held     Roles
	Progress Progress
	// Away marks a static member that has left and may return. It keeps its share, but no task waits for it to warm up.
	Away bool
}

// Config has the group's configs.
type Config struct {
	Standbys      int   // num.standby.replicas
	Warmups       int   // num.warmup.replicas, for the whole group; 0: tasks move at once
	AcceptableLag int64 // acceptable.recovery.lag, in records
}

// Assign returns the target of each member. The order of the members breaks ties, so it should be stable.
func Assign(subtopologies []Subtopology, members []Member, _ Config) []Roles {
	targets := make([]Roles, len(members))
	if len(members) == 0 {
		return targets
	}
	next := 0
	for _, s := range subtopologies {
		for p := range s.Tasks {
			targets[next][Active] = append(targets[next][Active], ID{s.ID, p})
			next = (next + 1) % len(members)
		}
	}
	for i := range targets {
		targets[i][Active] = NewSet(targets[i][Active]...)
	}
	return targets
}

// WarmedUp reports whether a warm-up task of the member's target is within the acceptable lag, so that [Assign] would change the targets.
func WarmedUp(m *Member, cfg Config) bool {
	for _, id := range m.Target[Warmup] {
		if lag, ok := m.Progress.Lag(id); ok && lag <= cfg.AcceptableLag {
			return true
		}
	}
	return false
}
