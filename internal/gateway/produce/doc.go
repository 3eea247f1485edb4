// Package produce handles producers that are shown more than the real partitions of a topic, and refuses writes to views.
//
// [Conn.Peek] reads the beginning of each Produce request, and most requests then stream to the broker undecoded. A batch for a number
// above the real partitions is passed on to the real partition for which the number stands. That includes the blank numbers of a
// dead-letter topic.
//
// Each number has its own sequence numbers, which a broker would take for retries. So an idempotent producer gets a producer id for each
// number. A transactional producer must keep its id, and its sequences are merged instead. They are kept only in memory, so a change of
// daemon can fail its open transaction.
package produce
