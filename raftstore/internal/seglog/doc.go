// Package seglog is a log of opaque records with consecutive indexes, in segment files (ADR 26; docs/internals/format.md has the bytes).
//
// Every change, a truncation too, is one appended frame and one sync, so a change is on disk whole or not at all. A segment is filled
// with zeros before its first use. A sync then has no metadata to write, and a sector that a torn write did not reach can be told
// from a damaged one.
package seglog
