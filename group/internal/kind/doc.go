// Package kind is the floor that all kinds of group stand on while this node leads: the interface [Kind], the [Reign] with its
// clock, deadlines and flights, and the part of a [Group] that outlives a change of kind. It knows no kind by name.
package kind
