package tasks

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// ID names a task.
type ID struct {
	Subtopology string
	Partition   int32
}

// Compare orders tasks by sub-topology, then by partition.
func (id ID) Compare(other ID) int {
	if c := strings.Compare(id.Subtopology, other.Subtopology); c != 0 {
		return c
	}
	return cmp.Compare(id.Partition, other.Partition)
}

// String returns the name that Kafka Streams logs, such as "0_3".
func (id ID) String() string { return id.Subtopology + "_" + strconv.Itoa(int(id.Partition)) }

// Set is a set of tasks in the order of [ID.Compare]. It is immutable, so sets may share memory. nil is the empty set.
type Set []ID

// NewSet sorts ids in place, drops duplicates and returns them as a set.
func NewSet(ids ...ID) Set {
	if len(ids) == 0 {
		return nil
	}
	slices.SortFunc(ids, ID.Compare)
	return slices.Clip(slices.Compact(ids))
}

// Index returns the position of a task in the set, and whether it is there.
func (s Set) Index(id ID) (int, bool) { return slices.BinarySearchFunc(s, id, ID.Compare) }

// Has reports whether the task is in the set.
func (s Set) Has(id ID) bool {
	_, ok := s.Index(id)
	return ok
}

// Equal reports whether both sets have the same tasks.
func (s Set) Equal(other Set) bool { return slices.Equal(s, other) }

// Within reports whether all tasks of s are in other.
func (s Set) Within(other Set) bool {
	return len(s) <= len(other) && !slices.ContainsFunc(s, func(id ID) bool { return !other.Has(id) })
}

// Filter returns the tasks for which keep is true.
func (s Set) Filter(keep func(ID) bool) (kept Set) {
	for _, id := range s {
		if keep(id) {
			kept = append(kept, id)
		}
	}
	return slices.Clip(kept)
}

// Intersect returns the tasks that are in both sets.
func (s Set) Intersect(other Set) Set { return s.Filter(other.Has) }

// Minus returns the tasks of s that are not in other.
func (s Set) Minus(other Set) Set { return s.Filter(func(id ID) bool { return !other.Has(id) }) }

// Union returns the tasks that are in either set.
func (s Set) Union(other Set) Set {
	switch {
	case len(other) == 0:
		return s
	case len(s) == 0:
		return other
	}
	return NewSet(slices.Concat(s, other)...)
}

// BySubtopology yields each sub-topology with its partitions, as the protocol lists tasks. The caller may keep the slices.
func (s Set) BySubtopology() iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		for i := 0; i < len(s); {
			subtopology := s[i].Subtopology
			var partitions []int32
			for ; i < len(s) && s[i].Subtopology == subtopology; i++ {
				partitions = append(partitions, s[i].Partition)
			}
			if !yield(subtopology, partitions) {
				return
			}
		}
	}
}

// String returns the tasks as "0_1,0_2,1_0".
func (s Set) String() string {
	names := make([]string, len(s))
	for i, id := range s {
		names[i] = id.String()
	}
	return strings.Join(names, ",")
}

// Role is the capacity in which a member holds a task.
type Role uint8

// The roles.
const (
	Active  Role = iota // processes records
	Standby             // keeps a copy of the task's state
	Warmup              // restores the task's state in order to take the task over
)

// AllRoles lists the roles in the order of the protocol.
var AllRoles = [...]Role{Active, Standby, Warmup}

// String returns "active", "standby" or "warm-up".
func (r Role) String() string { return [...]string{"active", "standby", "warm-up"}[r] }

// Roles has a member's tasks, indexed by [Role].
type Roles [len(AllRoles)]Set

// Len returns the number of tasks in all roles.
func (r Roles) Len() int { return len(r[Active]) + len(r[Standby]) + len(r[Warmup]) }

// RoleOf returns the first role that has the task, and false if none has.
func (r Roles) RoleOf(id ID) (Role, bool) {
	for _, role := range AllRoles {
		if r[role].Has(id) {
			return role, true
		}
	}
	return 0, false
}

// All returns the tasks of all roles.
func (r Roles) All() Set { return r[Active].Union(r[Standby]).Union(r[Warmup]) }

// Equal reports whether each role has the same tasks in both.
func (r Roles) Equal(other Roles) bool { return slices.EqualFunc(r[:], other[:], Set.Equal) }

// Within reports whether other has each task of r in the same role.
func (r Roles) Within(other Roles) bool { return slices.EqualFunc(r[:], other[:], Set.Within) }

// Intersect is [Set.Intersect], role by role.
func (r Roles) Intersect(other Roles) Roles { return r.combine(other, Set.Intersect) }

// Minus is [Set.Minus], role by role.
func (r Roles) Minus(other Roles) Roles { return r.combine(other, Set.Minus) }

// Union is [Set.Union], role by role.
func (r Roles) Union(other Roles) Roles { return r.combine(other, Set.Union) }

func (r Roles) combine(other Roles, f func(a, b Set) Set) Roles {
	for role := range r {
		r[role] = f(r[role], other[role])
	}
	return r
}

// String returns the roles that have tasks, as "active{0_0,0_1} standby{0_2}", or "none".
func (r Roles) String() string {
	var parts []string
	for _, role := range AllRoles {
		if len(r[role]) > 0 {
			parts = append(parts, role.String()+"{"+r[role].String()+"}")
		}
	}
	if parts == nil {
		return "none"
	}
	return strings.Join(parts, " ")
}
