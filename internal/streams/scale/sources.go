package scale

import (
	"fmt"
	"slices"
	"strings"
)

// DividesSizeOne reports whether a scaling has divided a topic that has one partition on Kafka. A new source of that size may need its tasks.
func (a *App) DividesSizeOne() bool {
	return slices.ContainsFunc(a.Inputs, func(in Input) bool { return in.Partitions == 1 && in.Tasks(a.Factor) > 1 }) ||
		slices.ContainsFunc(a.Changelogs, func(c Changelog) bool { return c.Partitions == 1 && c.Tasks(a.Factor) > 1 })
}

// KeepsSizeOne reports whether an input is kept at a single task. A new source of one partition may be joined with it.
func (a *App) KeepsSizeOne() bool {
	return slices.ContainsFunc(a.Inputs, func(in Input) bool { return in.Partitions == 1 && in.Kept == 1 })
}

// Undecided says why new sources of one partition do not get the factor by themselves, and what helps.
func (a *App) Undecided(sources []string) string {
	return fmt.Sprintf("this release adds a foreign-key join and a source of one partition, whose producers may write other key bytes than the application; "+
		"run coordinatord streams scale %s --factor %d --input %s=keep, with =resize instead for a source that is joined or merged with a scaled input by key",
		a.Name, a.Factor, strings.Join(sources, "=keep --input "))
}
