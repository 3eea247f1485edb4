// Package loads measures the work in the partitions of a group of any kind, for the balancers of lanes and of workers. It keeps the results
// in [kind.Group.Loads], so that they outlast a conversion.
//
// The work in a partition is measured in steps of rising cost. Without commits it costs nothing. With commits, the log end is compared with
// them. Only an uneven backlog makes the group a range group, and has the partition searched and sampled.
package loads
