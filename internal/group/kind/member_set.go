package kind

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// MemberSet holds the members of a group, indexed by member id and by instance id. Each kind has its own member type M.
type MemberSet[M any] struct {
	Members    []*M          // in the order of joining
	ByID       map[string]*M // by member id
	ByInstance map[string]*M // static members, by group.instance.id
}

// NewMemberSet returns an empty member set.
func NewMemberSet[M any]() MemberSet[M] {
	return MemberSet[M]{ByID: make(map[string]*M), ByInstance: make(map[string]*M)}
}

// Add adds a member; common is its embedded [Member].
func (r *MemberSet[M]) Add(mb *M, common *Member) {
	r.Members = append(r.Members, mb)
	r.Index(mb, common)
}

// Has reports whether there is a member of this id.
func (r *MemberSet[M]) Has(id string) bool { return r.ByID[id] != nil }

// Static returns the member of an instance id; nil if either is missing.
func (r *MemberSet[M]) Static(instance *string) *M {
	if instance == nil {
		return nil
	}
	return r.ByInstance[*instance]
}

// Index adds the ids of a member of Members to the maps.
func (r *MemberSet[M]) Index(mb *M, common *Member) {
	r.ByID[common.ID] = mb
	if common.Instance != nil {
		r.ByInstance[*common.Instance] = mb
	}
}

// Unindex removes the ids of a member from the maps. The caller removes it from Members.
func (r *MemberSet[M]) Unindex(mb *M, common *Member) {
	delete(r.ByID, common.ID)
	if common.Instance != nil && r.ByInstance[*common.Instance] == mb {
		delete(r.ByInstance, *common.Instance)
	}
}

// Find returns the member that a request names. The instance id decides first (KIP-345).
func (r *MemberSet[M]) Find(id string, instance *string) (*M, image.Code) {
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
func (r *MemberSet[M]) CheckIndex(commonOf func(*M) *Member) error {
	instances := 0
	for _, mb := range r.Members {
		common := commonOf(mb)
		if found, _ := r.Find(common.ID, common.Instance); found != mb {
			return fmt.Errorf("invariant I6 (member index): member %q is not found under its ids", common.ID)
		}
		if common.Instance != nil {
			instances++
		}
	}
	if len(r.ByID) != len(r.Members) || len(r.ByInstance) != instances {
		return fmt.Errorf("invariant I6 (member index): the group has %d members, and its indexes have %d member ids and %d instance ids",
			len(r.Members), len(r.ByID), len(r.ByInstance))
	}
	return nil
}
