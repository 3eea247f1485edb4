// Package jvm builds, starts, asks and ends the Java programs that run Kafka Streams for the suites streams, scale and topologies.
//
//	program := jvm.Compile(t, "test/interop/drivers/java/Streams.java").With(jvm.LogWarnings)
//	instance := program.Run(t, jvm.Options{Disk: dir, Patience: time.Minute}, "count", "application.id=shop", ...)
//	tasks := instance.AskList("tasks")
//	instance.Kill()
//
// A question is the line "TAG WORD..." on the program's standard input, and its answer the line "TAG ANSWER" on standard output. Answers may
// come in any order, so one JVM can host the applications of parallel tests. All other output goes to the log.
//
// The demo uses this package too. So it does not import package testbed, whose flags would become the demo's. The commands that run beside
// an application are there: see Operator.
package jvm

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

// Options of a JVM that say what it logs.
const (
	LogWarnings     = "-Dorg.apache.logging.log4j.level=WARN"
	LogAsInTestdata = "-Dlog4j2.configurationFile=testdata/log4j2.properties"
)

// A Program is a command as [suite.Java] returns it: java, its options, -cp, the class path, and the main class. Its methods return copies.
type Program []string

// Compile builds sources against Kafka's jars, unless the cache has them. Paths begin at the repository's root; the first has the main class.
func Compile(t *testing.T, sources ...string) Program {
	t.Helper()
	libs, err := realkafka.Install(t.Context())
	require.NoError(t, err)
	return CompileWith(t, libs, sources...)
}

// CompileWith is [Compile] for the jars of a directory.
func CompileWith(t *testing.T, libs string, sources ...string) Program {
	t.Helper()
	program, err := suite.JavaWith(t.Context(), libs, sources...)
	require.NoError(t, err)
	return program
}

// With adds options of the JVM. They override earlier ones.
func (p Program) With(options ...string) Program {
	return slices.Insert(slices.Clone(p), slices.Index(p, "-cp"), options...)
}

// WithMain runs another class of the same sources.
func (p Program) WithMain(class string) Program { return append(slices.Clone(p[:len(p)-1]), class) }

// WithLibs runs the same classes on the jars of another directory.
func (p Program) WithLibs(libs string) Program {
	other, path := slices.Clone(p), slices.Index(p, "-cp")+1
	other[path] = filepath.SplitList(p[path])[0] + ":" + libs + "/*"
	return other
}
