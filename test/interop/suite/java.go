package suite

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

func (i installer) java(ctx context.Context, c *Client, base string) (err error) {
	class := "Member"
	if base == "kafka-streams-4.4" {
		class = "Count"
	}
	c.program, err = i.compile(ctx, base, class, "Lines.java", "Fault.java", class+".java")
	return err
}

// spring uses the jars of the engines' Spring application.
func (i installer) spring(ctx context.Context, c *Client) error {
	project, err := os.ReadFile(filepath.Join(i.drivers, "..", "engines", "testdata", "spring", "pom.xml"))
	if err != nil {
		return err
	}
	libs, err := realkafka.InstallMaven(ctx, "engines/spring", project)
	if err != nil {
		return err
	}
	const dir = "test/interop/drivers/java/"
	c.program, err = JavaWith(ctx, libs, dir+"Listener.java", dir+"Lines.java", dir+"Fault.java")
	return err
}

// compile compiles drivers against the jars of a client and returns the
// command that runs a class of them.
func (i installer) compile(ctx context.Context, name, class string, sources ...string) ([]string, error) {
	libs, err := realkafka.Install(ctx)
	if name == "java-3.9" {
		libs, err = realkafka.InstallMaven(ctx, "kafka-clients-3.9", clients39)
	}
	if err != nil {
		return nil, err
	}
	for n, s := range sources {
		sources[n] = filepath.Join(i.drivers, "java", s)
	}
	return javac(ctx, libs, filepath.Join(i.cache, "interop", name), class, sources...)
}

// Java compiles a program against the jars of Kafka and returns the command
// that runs it. Its source is a path within the repository.
func Java(ctx context.Context, source string) ([]string, error) {
	libs, err := realkafka.Install(ctx)
	if err != nil {
		return nil, err
	}
	return JavaWith(ctx, libs, source)
}

// JavaWith is [Java] for the jars of a directory. The first source has the main class.
func JavaWith(ctx context.Context, libs string, sources ...string) ([]string, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	cache, err := realkafka.CacheDir()
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, s := range sources {
		paths = append(paths, filepath.Join(root, s))
	}
	class := strings.TrimSuffix(filepath.Base(sources[0]), ".java")
	return javac(ctx, libs, filepath.Join(cache, "interop", "programs", class), class, paths...)
}

func javac(ctx context.Context, libs, classes, class string, sources ...string) ([]string, error) {
	var stamp strings.Builder
	for _, s := range sources {
		text, err := os.ReadFile(s)
		if err != nil {
			return nil, err
		}
		stamp.Write(text)
	}
	err := realkafka.Once(ctx, classes, stamp.String(), func() error {
		return run(exec.CommandContext(ctx, "javac", append([]string{"-J-XX:TieredStopAtLevel=1", "--release", "25", "-proc:none", "-nowarn", "-d", classes, "-cp", libs + "/*"}, sources...)...))
	})
	// The serial collector and one compiler: the suite starts many of these
	// on few cores.
	return []string{"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classes + ":" + libs + "/*", class}, err
}
