package kind

import (
	"fmt"

	"github.com/coordinatord/coordinatord/group/image"
)

// Roster indexes the members of a group. Each kind has its own member type M.
type Roster[M any] struct {
	Members    []*M // in the order of joining
	ByID       map[string]*M
	ByInstance map[string]*M
}

// NewRoster returns a roster without members.
func NewRoster[M any]() Roster[M] {
	return Roster[M]{ByID: make(map[string]*M), ByInstance: make(map[string]*M)}
}

// Enrol adds a member; as is its embedded [Member].
func (r *Roster[M]) Enrol(mb *M, as *Member) {
	r.Members = append(r.Members, mb)
	r.Index(mb, as)
}

// Has reports whether there is a member of this id.
func (r *Roster[M]) Has(id string) bool { return r.ByID[id] != nil }

// Static returns the member of an instance id; nil if either is missing.
func (r *Roster[M]) Static(instance *string) *M {
	if instance == nil {
		return nil
	}
	return r.ByInstance[*instance]
}

// Index adds the ids of a member of Members to the maps.
func (r *Roster[M]) Index(mb *M, as *Member) {
	r.ByID[as.ID] = mb
	if as.Instance != nil {
		r.ByInstance[*as.Instance] = mb
	}
}

// Unindex removes the ids of a member from the maps. The caller removes it from Members.
func (r *Roster[M]) Unindex(mb *M, as *Member) {
	delete(r.ByID, as.ID)
	if as.Instance != nil && r.ByInstance[*as.Instance] == mb {
		delete(r.ByInstance, *as.Instance)
	}
}

// Find returns the member that a request names. The instance id decides first (KIP-345).
func (r *Roster[M]) Find(id string, instance *string) (*M, image.Code) {
	mb := r.ByID[id]
	if instance != nil {
		static := r.ByInstance[*instance]
		if static != nil && static != mb {
			return nil, image.FencedInstanceID
		}
		mb = static
	}
	if mb == nil {
		return nil, image.UnknownMemberID
	}
	return mb, image.None
}

// CheckIndex verifies that the list and both maps hold the same members.
func (r *Roster[M]) CheckIndex(common func(*M) *Member) error {
	instances := 0
	for _, mb := range r.Members {
		as := common(mb)
		if found, _ := r.Find(as.ID, as.Instance); found != mb {
			return fmt.Errorf("I6: member %q", as.ID)
		}
		if as.Instance != nil {
			instances++
		}
	}
	if len(r.ByID) != len(r.Members) || len(r.ByInstance) != instances {
		return fmt.Errorf("I6: %d members, %d ids, %d instances", len(r.Members), len(r.ByID), len(r.ByInstance))
	}
	return nil
}
