// Package abuse holds no code: its tests attack a daemon from outside, as a process of its own, with what clients, disks,
// brokers and operators may throw at it. Beside each attack another client commits steadily: none of its requests may fail
// or time out, and every acknowledged commit must be there afterwards.
package abuse
