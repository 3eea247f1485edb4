// Package fetches asks all daemons what they know from serving fetches. A member may fetch through any daemon, so no single one knows
// how a group reads: with which isolation level, and from which offsets. Likewise each daemon has its own cache, which may know the
// next record of a cursor. Lanes, views, hand-overs and the measurement of lag share these answers.
package fetches
