// Package service runs one daemon's part in scaling Kafka Streams applications in place (ADR 38).
//
// On the leader it owns the driver of scalings (package scaling), and has every daemon store an application's record before the next
// step. On every daemon it tells the gateway which applications are scaled, and whether the replica may lack a scaling. A replica lacks
// one after the restore of an older backup. A topic in Kafka, the witness, reveals that, and the application then gets no tasks.
package service
