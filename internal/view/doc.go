// Package view defines a view: a topic shown with more partitions than it has. The records of each real partition are divided by key among
// as many virtual partitions as the view's factor says, so that each key stays in one of them, in order. When the topic grows, its new
// partitions get virtual partitions after all others, which keep their meaning.
//
// An [Image] holds all views of a cluster of daemons. It is replicated as a whole: each change is a record with the next image. The package
// holds no goroutine, clock or I/O.
package view
