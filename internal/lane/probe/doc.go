// Package probe finds the record on which the plain members of a group fail. It is pure.
//
// Only a commit proves that a record was processed. So the lanes of a stalled member go to one holder, under holds that serve nothing.
// Each trial releases a few records, and passes when they are committed. A record is blamed if it fails alone, and fails again each time
// that a witness, a record of another lane, has just passed at the same member. A probe moves no offset.
//
// With --park-after the leader watches the commits of a group of any kind. It reads a partition only once its committed offset stands
// still.
package probe
