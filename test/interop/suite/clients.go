package suite

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// A Client is one client library with one way of using it.
type Client struct {
	Name    string
	Variant string
	// Static is whether it can be a static member.
	Static bool
	// Leaves is whether a dynamic member that is closed leaves the group at
	// once; Kafka Streams lets its session run out instead.
	Leaves bool
	// Even is whether its assignor divides partitions evenly at once; that
	// of Kafka Streams moves tasks to where their state is.
	Even bool
	// Counts is whether it writes counts by key to the topic <topic>-counts.
	Counts bool
	// Drops is how many records a member may drop when it is closed, though
	// it commits them: kcat throws away the record that it is given after
	// SIGTERM.
	Drops int
	// Stale is whether a member may read again what it has committed:
	// kafka-go fetches its offsets for a new generation first, and commits
	// what it had read before under that generation afterwards.
	Stale bool
	// Replans is whether a static leader that restarts may ask for a rebalance: franz-go computes the assignment anew, and joins
	// again if its own share differs.
	Replans bool
	// Committed is whether it leaves aborted records out unless it is told otherwise.
	Committed bool
	// Patterns is whether its driver takes a topic that begins with ^ for a pattern.
	Patterns bool
	// Outdated is whether it logs in as Kafka does not know it any more.
	Outdated bool
	// Lacks are the codecs that it cannot read without further packages.
	Lacks []string
	// Classic is the same library with the classic protocol; nil unless this one uses the consumer protocol.
	Classic *Client
	// program is what runs it; filled by Install.
	program []string
	env     []string
	kcat    bool
	// example is whether it is the range member of examples/python, which
	// has arguments and lines of its own.
	example bool
	handler time.Duration // How long a range member handles a record.
	args    []string      // Added to those of the contract.
	login   *login        // nil: PLAINTEXT
	unnamed bool          // Members keep the library's default client id.
}

// Clients are all clients of the suite, by name.
func Clients() []*Client {
	plain := func(name, variant string, static bool) *Client {
		return &Client{Name: name, Variant: variant, Static: static, Leaves: true, Even: true}
	}
	streams := plain("kafka-streams-4.4", "", true)
	streams.Leaves, streams.Even, streams.Counts = false, false, true
	java, franz := plain("java-4.4", "", true), plain("franz-go", "", true)
	java.Patterns, franz.Patterns, franz.Replans = true, true, true
	kcat := plain("kcat", "", true)
	kcat.Patterns = true
	kcat.kcat, kcat.Drops, kcat.Committed = true, 1, true
	confluent := plain("confluent-kafka", "", true)
	confluent.Committed = true
	python, aio, node := plain("kafka-python", "", true), plain("aiokafka", "", true), plain("kafkajs", "", false)
	python.Patterns = true
	python.Lacks = []string{"snappy", "lz4", "zstd"}
	aio.Lacks, node.Lacks = python.Lacks, python.Lacks
	node.Committed = true
	old := plain("sarama-0.11", "0.11", false)
	old.Outdated = true
	kafkago := plain("kafka-go", "", false)
	kafkago.Stale = true
	return []*Client{
		java,
		plain("java-3.9", "", true),
		streams,
		kcat,
		confluent,
		python,
		aio,
		node,
		franz,
		plain("sarama", "", true),
		old,
		kafkago,
	}
}

// Few are the clients for what takes long: one of each family.
func Few() (out []*Client) {
	for _, c := range Clients() {
		switch c.Name {
		case "kcat", "java-4.4", "franz-go":
			out = append(out, c)
		}
	}
	return out
}

// Families are one client of each family: the others share its protocol code, or are an older version of it.
func Families() (out []*Client) {
	for _, c := range Clients() {
		switch c.Name {
		case "java-4.4", "kcat", "kafka-python", "kafkajs", "franz-go", "sarama", "kafka-go":
			out = append(out, c)
		}
	}
	return out
}

// Variants are further ways of using some of the clients, for the whole run.
func Variants() []*Client {
	variant := func(name, variant string) *Client {
		return &Client{
			Name: name + "-" + variant, Variant: variant, Static: true, Leaves: true, Even: true,
			Committed: name == "confluent-kafka", Replans: name == "franz-go",
		}
	}
	return []*Client{
		variant("java-4.4", "cooperative"),
		variant("confluent-kafka", "cooperative"),
		variant("franz-go", "eager"),
	}
}

// RangeMembers are the clients that share partitions by key ranges.
func RangeMembers() []*Client {
	return []*Client{
		{Name: "go-worker", Leaves: true, handler: rangeHandler},
		{Name: "python-member", Leaves: true, handler: rangeHandler, example: true},
	}
}

// ranged is whether the client is one of RangeMembers.
func (c *Client) ranged() bool {
	return slices.ContainsFunc(RangeMembers(), func(r *Client) bool { return r.Name == c.Name })
}

// rangeHandler is how long range members handle a record, usually.
const rangeHandler = 2 * time.Millisecond

// through is the client as a member has it that goes through a target.
func (c *Client) through(t Target) *Client {
	s, ok := t.(encrypted)
	if !ok {
		return c
	}
	member := *c
	member.login = s.member()
	return &member
}

// Command is the command that runs the client as a member of a group.
func (c *Client) Command(bootstrap, topic, group, name, instance string) *exec.Cmd {
	if c.unnamed {
		name = member.DefaultID
	}
	var cmd *exec.Cmd
	switch {
	case c.example:
		cmd = exec.Command(c.program[0], append(slices.Clone(c.program[1:]), "--bootstrap", bootstrap, "--topic", topic, "--group", group,
			"--worker-id", name, "--handler-ms", fmt.Sprint(c.handler.Milliseconds()),
			"--session-ms", "6000", "--heartbeat-ms", "500")...)
	case c.kcat:
		args := []string{
			"-b", bootstrap, "-G", group, "-u", "-E",
			"-f", `{"event":"record","topic":"%t","partition":%p,"offset":%o,"keylen":%K,"key":"%k"}\n`,
			"-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=100",
			"-X", "heartbeat.interval.ms=500",
		}
		if !c.unnamed {
			args = append(args, "-X", "client.id="+name)
		}
		if instance != "" {
			args = append(args, "-X", "group.instance.id="+instance, "-X", "session.timeout.ms=30000")
		} else {
			args = append(args, "-X", "session.timeout.ms=6000")
		}
		if strings.HasPrefix(topic, "^") {
			args = append(args, "-X", "topic.metadata.refresh.interval.ms=1000")
		}
		if l := c.login; l != nil {
			args = append(args, "-X", "security.protocol=SSL", "-X", "ssl.ca.location="+l.ca)
			if l.user != "" {
				args = append(args, "-X", "security.protocol=SASL_SSL",
					"-X", "sasl.mechanism=PLAIN", "-X", "sasl.username="+l.user, "-X", "sasl.password="+l.password)
			}
		}
		cmd = exec.Command(c.program[0], append(args, topic)...)
	default:
		args := append(slices.Clone(c.program[1:]),
			"--bootstrap", bootstrap, "--topic", topic, "--group", group, "--member", name)
		if instance != "" {
			args = append(args, "--instance", instance)
		}
		if c.Variant != "" {
			args = append(args, "--variant", c.Variant)
		}
		if c.handler > 0 {
			args = append(args, "--handler", c.handler.String())
		}
		cmd = exec.Command(c.program[0], append(args, c.args...)...)
	}
	cmd.Env = append(os.Environ(), c.env...)
	if l := c.login; l != nil {
		cmd.Env = append(cmd.Env, member.CAVariable+"="+l.ca, member.UserVariable+"="+l.user, member.PasswordVariable+"="+l.password)
	}
	return cmd
}

//go:embed kafka-clients-3.9.xml
var clients39 []byte

// Install fetches and builds what the clients need, in the repository's .cache
// directory, and fills in how each is run. It says at once which programs are
// missing.
func Install(ctx context.Context, clients []*Client) error {
	root, err := realkafka.RepoDir()
	if err != nil {
		return err
	}
	i := installer{drivers: filepath.Join(root, "test", "interop", "drivers")}
	if i.cache, err = realkafka.CacheDir(); err != nil {
		return err
	}
	var missing []string
	for _, c := range clients {
		for _, p := range needs(c.Name) {
			if _, err := exec.LookPath(p.program); err != nil && !slices.Contains(missing, p.String()) {
				missing = append(missing, p.String())
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("these programs are missing: %s; leave clients out with --clients", strings.Join(missing, ", "))
	}
	for _, c := range clients {
		if err := i.install(ctx, c); err != nil {
			return fmt.Errorf("install %s: %w", c.Name, err)
		}
	}
	return nil
}

// A program on PATH and the package that has it.
type program struct{ program, source string }

func (p program) String() string { return p.program + " (" + p.source + ")" }

func needs(client string) []program {
	switch {
	case strings.HasPrefix(client, "java"), strings.HasPrefix(client, "kafka-streams"), client == "spring-kafka":
		return []program{{"java", "JDK 25"}, {"javac", "JDK 25"}, {"mvn", "Maven 3.10"}}
	case client == "kcat":
		return []program{{"kcat", "Debian: kcat"}}
	case client == "kafkajs":
		return []program{{"node", "Node.js 26"}, {"npm", "Node.js 26"}}
	case client == "python-member":
		return []program{{"python3", "Python 3.14"}}
	case strings.HasPrefix(client, "confluent-kafka"), client == "kafka-python", client == "aiokafka":
		return []program{{"python3", "Python 3.14 with venv"}}
	}
	return nil
}

type installer struct{ cache, drivers string }

func (i installer) install(ctx context.Context, c *Client) error {
	switch base := strings.TrimSuffix(c.Name, "-"+c.Variant); base {
	case "java-4.4", "java-3.9", "kafka-streams-4.4":
		return i.java(ctx, c, base)
	case "spring-kafka":
		return i.spring(ctx, c)
	case "kcat":
		c.program = []string{"kcat"}
		return nil
	case "confluent-kafka":
		return i.python(ctx, c, "confluent.py")
	case "kafka-python":
		return i.python(ctx, c, "kafkapython.py")
	case "aiokafka":
		return i.python(ctx, c, "aio.py")
	case "kafkajs":
		return i.node(ctx, c)
	case "franz-go":
		return i.golang(ctx, c, "franz")
	case "sarama":
		return i.golang(ctx, c, "sarama")
	case "kafka-go":
		return i.golang(ctx, c, "kafkago")
	case "go-worker":
		return i.golang(ctx, c, "worker")
	case "python-member":
		c.program = []string{"python3", filepath.Join(filepath.Dir(filepath.Dir(i.drivers)), "examples", "python", "range_member.py")}
		c.env = []string{"PYTHONDONTWRITEBYTECODE=1"}
		return nil
	}
	return fmt.Errorf("no client is named so")
}

func (i installer) python(ctx context.Context, c *Client, script string) error {
	python, err := Venv(ctx)
	if err != nil {
		return err
	}
	c.program = []string{python, filepath.Join(i.drivers, "python", script)}
	c.env = []string{"PYTHONDONTWRITEBYTECODE=1"}
	return nil
}

// Venv is the interpreter of a Python environment with the packages of
// drivers/python/requirements.txt, made at the first call.
func Venv(ctx context.Context) (string, error) {
	return realkafka.Venv(ctx)
}

func (i installer) node(ctx context.Context, c *Client) error {
	source := filepath.Join(i.drivers, "node")
	dir, err := realkafka.NodePackages(ctx)
	c.program = []string{"node", filepath.Join(source, "kafkajs.js")}
	c.env = []string{"INTEROP_NODE=" + dir}
	return err
}

func (i installer) golang(ctx context.Context, c *Client, name string) error {
	out := filepath.Join(i.cache, "interop", "go", name)
	cmd := exec.CommandContext(ctx, "go", "build", "-o", out, "./"+name)
	cmd.Dir = i.drivers
	c.program = []string{out}
	return run(cmd)
}

// run runs a command; the error has what it printed.
func run(cmd *exec.Cmd) error {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}
