package setting

// Tuning names the settings that only tests need. They work like any other, as flags, in the environment and in the file, but the help,
// the man pages and the manual leave them out.
var Tuning = []string{
	// The shortest time between updates of the state's copy in state.db; at least 1ms.
	"raft-write-behind",
	// How often to check whether a snapshot is due; at least 5ms.
	"raft-snapshot-interval",
	// The log entries kept after a snapshot. 0 selects 1024, or 50000 in a cluster, which keeps at least 100.
	"raft-trailing-logs",
	// Offers Fetch above version 15, whose responses have leader hints (KIP-951). To rewrite those, the daemon reads each response whole
	// (ADR 7). That reduces throughput and counts against --client-buffer-bytes; a response above that budget takes up to three times
	// its size.
	"leader-hints",
	// A slot that takes more than this many thousandths of its worker's time gets its own range; 0 disables this.
	"group.keyrange.hot.slot.permille",
	// The least time between rebalances that take ranges from live workers. Free ranges are assigned at once.
	"group.keyrange.rebalance.pause.ms",
	// How often to check the start and end offsets of the partitions that range groups read; at least 100.
	"group.keyrange.log.check.ms",
}
