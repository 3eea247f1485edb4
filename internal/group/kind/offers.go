package kind

import "github.com/coordinatord/coordinatord/internal/group/image"

// Offers counts, by name, how often the members of a group offer a protocol.
type Offers map[string]int

// Count adds a member's protocols if by is 1, and removes them if by is -1.
func (o Offers) Count(list []image.Protocol, by int) {
	for i := range list {
		name := list[i].Name
		if n := o[name] + by; n == 0 {
			delete(o, name)
		} else {
			o[name] = n
		}
	}
}

// Vote selects the protocol of a generation of at least one member; "" if they have none in common. Each member votes for the
// first of its list that all support. The most votes win; a tie goes by the list of member 0, the oldest.
func (o Offers) Vote(members int, listOf func(member int) []image.Protocol) string {
	type candidate struct {
		name  string
		votes int
	}
	var candidates []candidate
	place := make(map[string]int) // of a candidate: a member may offer as many protocols as fit into a request
	for _, p := range listOf(0) {
		if _, twice := place[p.Name]; !twice && o[p.Name] >= members {
			place[p.Name] = len(candidates)
			candidates = append(candidates, candidate{name: p.Name})
		}
	}
	for member := range members {
		for _, p := range listOf(member) {
			if i, ok := place[p.Name]; ok {
				candidates[i].votes++
				break
			}
		}
	}
	best := candidate{}
	for _, c := range candidates {
		if c.votes > best.votes {
			best = c
		}
	}
	return best.name
}
