// Package layout has the terms that package ranges shares with its features: the key of a partition, the target assignment, the facts
// about a member and about a log, and the changes of a range. It keeps no state and decides nothing.
package layout
