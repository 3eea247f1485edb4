// Package catalog tells the gateway's features which topics have lanes and which applications are scaled. The leader writes both, and a
// gateway only reads the copy that its own daemon has applied.
package catalog
