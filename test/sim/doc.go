// Package sim plays the coordinator against a model of everything around it, in virtual time and from one seed: a log of
// Kafka's topics, a network that delays, loses and repeats, range members and plain members that crash, pause and come
// back, and a replicated log whose leader changes. After each step an oracle judges what clients did and what the image
// of the group says (oracle*.go).
//
// A run is a row of episodes. An [Episode] is a seed, a setting and a list of operations at given times; it decides all
// that follows, so that a failing one can be played again and be shortened by leaving operations out. The random walk
// makes episodes, and the scripts of the tests are episodes written by hand.
//
// The machine is driven through its verbs alone (Step, ApplyAt, Lead, Resign, TakeDirty): what the oracle knows of it is
// what it answers and what it makes durable. There is no goroutine, and no clock but the virtual one.
//
// To read the package: episode.go (what is played), world.go (how), kafka.go, cluster.go, network.go (the surroundings),
// process.go, member_*.go, holding.go (the clients), oracle_*.go (what must hold), walk.go (where episodes come from),
// shrink.go. Transactions have txn_kafka.go (Kafka's side), txn_gate.go and txn_watch.go (the daemon's),
// member_txn.go and oracle_txn.go. Lanes have lanes.go and lanes_lookup.go (the daemons' side), consumer_*.go (consumers that know
// partition numbers only), oracle_lanes.go, finale_lanes.go and walk_lanes.go. Parked keys have parks.go and oracle_parks.go.
// The rule of positions has operator.go, oracle_positions.go and walk_operators.go.
package sim
