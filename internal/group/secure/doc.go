// Package secure keeps the revocations of a range group from losing the position of a partition without a commit.
//
// A plain member loses partitions in two ways: it is told to rejoin, or its sync drains them. The group asks [Keeper.MayRejoin] and
// [Keeper.MayDrain] first, so the rule of package position holds for every feature. Rebalances that Kafka would have had too never wait.
package secure
