// Package cuts drops packets between three daemons, three brokers of a real Apache Kafka and their clients. Run it with make cuts.
//
// [Run] starts the calling program again in new network, mount and process namespaces, where that calls [Inside]. The bridge, the
// namespace of each host, the nftables rules and all processes exist only there. The kernel removes them when that one process ends,
// however it ends. No route leads out.
//
// A feeder writes one record for each key in rounds. An observer reads the committed offsets of all groups. The delay of a round is the
// time from its write until a group has committed it on every partition; a client's figure for a cut is its longest delay.
package cuts
