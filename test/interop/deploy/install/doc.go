// Package install has only tests. They follow docs/guides/install.md on a copy of the working tree: make release, the archive, the Debian
// package, go install, and a program of another module that imports worker.
//
// With -short they build for this machine only, and need neither root nor more than git, make and Go.
package install
