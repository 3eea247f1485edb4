package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The flags for Kafka's address, which also determine the direction of a copy.
const (
	importFlag = "from"
	exportFlag = "to"
)

// parallelCopies is how many groups are copied at a time.
const parallelCopies = 8

// copyFlags are the flags of the commands groups import and groups export.
type copyFlags struct {
	clientFlags
	flag                 string // importFlag or exportFlag
	brokers              []string
	protocol, ca         string // Kafka's security protocol and CA file, where they differ from the daemon's
	groups               []string
	all, dryRun, execute bool
	force                bool
}

func (a *app) groupsImportCommand() *cobra.Command {
	return a.copyCommand(importFlag, &cobra.Command{
		Use:   "import --from host:port (--group GROUP | --all-groups)",
		Short: "Copy the offsets of groups from Kafka to the daemon",
		Long: `Stop the members of a group, import it, and start them with the daemon in
bootstrap.servers. Kafka keeps its offsets. Without --execute nothing changes.`,
		Example: `  coordinatord groups import --from kafka-1:9092 --all-groups
  coordinatord groups import --from kafka-1:9092 --group billing --execute`,
	})
}

func (a *app) groupsExportCommand() *cobra.Command {
	return a.copyCommand(exportFlag, &cobra.Command{
		Use:   "export --to host:port (--group GROUP | --all-groups)",
		Short: "Copy the offsets of groups from the daemon to Kafka",
		Long: `Stop the members of a group, export it, and start them with Kafka in
bootstrap.servers. For lanes, key ranges and views, Kafka gets the lowest offset
of each real partition; if that repeats records, the command says how many and
needs --force. The daemon keeps its offsets. Without --execute nothing changes.`,
		Example: `  coordinatord groups export --to kafka-1:9092 --group billing --execute`,
	})
}

func (a *app) copyCommand(flag string, cmd *cobra.Command) *cobra.Command {
	f := copyFlags{flag: flag}
	cmd.Args = cobra.NoArgs
	cmd.RunE = a.body(func(cmd *cobra.Command, _ []string) error {
		if err := f.check(); err != nil {
			return err
		}
		return a.copyGroups(cmd.Context(), &f)
	})
	fs := cmd.Flags()
	f.brokerFlags(cmd)
	fs.StringArrayVar(&f.groups, "group", nil, "a group, which must have no members; can be repeated")
	fs.BoolVar(&f.all, "all-groups", false, "every consumer group and streams group that has offsets")
	fs.BoolVar(&f.dryRun, "dry-run", false, "show the changes without making them (the default)")
	fs.BoolVar(&f.execute, "execute", false, "commit the offsets")
	if flag == exportFlag {
		fs.BoolVar(&f.force, "force", false, "export although records would be repeated or skipped, as with parked keys or later commits on Kafka")
	}
	for _, name := range []string{"force", "group", "all-groups", "dry-run", "execute"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	f.kafkaFlags(cmd)
	fs.Lookup("timeout").Usage = "time limit for each group"
	return cmd
}

func (f *copyFlags) check() error {
	switch {
	case len(f.brokers) == 0:
		return usagef("--%s is needed: the address of a Kafka broker", f.flag)
	case f.all && len(f.groups) > 0:
		return usagef("--all-groups and --group are mutually exclusive")
	case !f.all && len(f.groups) == 0:
		return usagef("--group or --all-groups is needed")
	case slices.Contains(f.groups, ""):
		return usagef("--group: the name is empty")
	case f.execute && f.dryRun:
		return usagef("--execute and --dry-run are mutually exclusive")
	}
	return nil
}

// brokerFlags registers the flags of brokerClient.
func (f *copyFlags) brokerFlags(cmd *cobra.Command) {
	fs, flag := cmd.Flags(), f.flag
	fs.Var(&hostsValue{&f.brokers}, flag, "Kafka's own brokers: host:port,...")
	fs.StringVar(&f.protocol, flag+"-security-protocol", "", "Kafka's security protocol, if it differs from --kafka-security-protocol; the login is the same")
	fs.StringVar(&f.ca, flag+"-tls-ca", "", "PEM file with the CA of Kafka's certificates, if it differs from --kafka-tls-ca")
	onlyOnCommandLine(cmd, flag, flag+"-security-protocol", flag+"-tls-ca")
}

// brokerClient connects to Kafka itself; the caller closes it.
func (f *copyFlags) brokerClient() (*kgo.Client, error) {
	s := f.security.config.Security
	s.Protocol = cmp.Or(f.protocol, s.Protocol)
	if !strings.HasSuffix(s.Protocol, "SSL") {
		s.TLSCA = ""
		s.TLSCert = ""
		s.TLSKey = ""
		s.TLSServerName = ""
	}
	s.TLSCA = cmp.Or(f.ca, s.TLSCA)
	if err := s.Validate(); err != nil {
		return nil, usagef("--%s-security-protocol, --%s-tls-ca: %w", f.flag, f.flag, err)
	}
	opts, err := s.ClientOptions()
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.brokers...), kgo.ClientID("coordinatord-cli"), kgo.RetryTimeout(f.timeout))...)
	if err != nil {
		return nil, usagef("--%s: %w", f.flag, err)
	}
	return client, nil
}

// identify returns the id of the cluster that a client has reached, and whether it has reached a daemon.
func identify(ctx context.Context, client *kgo.Client) (cluster string, isDaemon bool, err error) {
	metadata, err := kadm.NewClient(client).BrokerMetadata(ctx)
	if err != nil {
		return "", false, err
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = kafka.SoftwareName, kafka.SoftwareVersion
	versions, err := req.RequestWith(ctx, client)
	if err != nil {
		return "", false, err
	}
	isDaemon = slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.Name == krframe.Feature })
	return metadata.Cluster, isDaemon, nil
}

// checkSides refuses swapped addresses, which would copy in the wrong direction, and a different cluster, where the offsets would
// refer to other records.
func (f *copyFlags) checkSides(ctx context.Context, daemon, brokers *kgo.Client) error {
	named := fmt.Sprintf("--%s %s", f.flag, strings.Join(f.brokers, ","))
	theirs, isDaemon, err := identify(ctx, brokers)
	switch {
	case err != nil:
		return fmt.Errorf("cannot connect to Kafka at %s: %w", named, err)
	case isDaemon:
		return fmt.Errorf("%s is a daemon: name a broker of Kafka itself", named)
	}
	ours, isDaemon, err := identify(ctx, daemon)
	switch {
	case err != nil:
		return f.explain(err)
	case !isDaemon:
		return fmt.Errorf("--bootstrap %s is Kafka itself: name the daemon", strings.Join(f.bootstrap, ","))
	case ours != theirs:
		return fmt.Errorf("%s is the Kafka cluster %q, but the daemon serves %q: offsets are valid in one cluster only", named, theirs, ours)
	}
	return nil
}

// names resolves --group and --all-groups.
func (f *copyFlags) names(ctx context.Context, from migrate.Side) ([]string, error) {
	names := f.groups
	if f.all {
		var err error
		if names, err = groupinfo.Consuming(ctx, from.Client.Client); err != nil {
			return nil, fmt.Errorf("cannot list the groups on %s: %w", from.Name, rootCause(err))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// copyReport is the JSON output of import and export.
type copyReport struct {
	Executed bool             `json:"executed"`
	Groups   []migrate.Copied `json:"groups"`
}

func (a *app) copyGroups(ctx context.Context, f *copyFlags) error {
	daemon, err := f.client(kgo.ClientID(migrate.CopierClientID()))
	if err != nil {
		return err
	}
	defer daemon.Close()
	brokers, err := f.brokerClient()
	if err != nil {
		return err
	}
	defer brokers.Close()
	copier := migrate.Copier{
		From:    migrate.Side{Client: migrate.Client{Client: brokers}, Name: "Kafka", IsKafka: true},
		To:      migrate.Side{Client: migrate.Client{Client: daemon}, Name: "the daemon"},
		Execute: f.execute,
	}
	if f.flag == exportFlag {
		copier.From, copier.To = copier.To, copier.From
	}
	first, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	if err := f.checkSides(first, daemon, brokers); err != nil {
		return err
	}
	names, err := f.names(first, copier.From)
	if err != nil {
		return err
	}
	return a.printCopies(f, f.copyEach(ctx, &copier, names))
}

// copyEach continues after a group that fails. With --all-groups it omits groups that have nothing to copy.
func (f *copyFlags) copyEach(ctx context.Context, copier *migrate.Copier, names []string) []migrate.Copied {
	groups := make([]migrate.Copied, len(names))
	var running errgroup.Group
	running.SetLimit(parallelCopies)
	for i, name := range names {
		running.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, f.timeout)
			defer cancel()
			var err error
			groups[i], err = f.copyUnlessOutdated(ctx, copier, name)
			if err != nil && (!f.all || !errors.Is(err, migrate.ErrNoOffsets)) {
				groups[i].Error = err.Error()
			}
			return nil
		})
	}
	_ = running.Wait() // errors are in the reports
	return slices.DeleteFunc(groups, func(g migrate.Copied) bool { return g.Error == "" && len(g.Partitions) == 0 })
}

func (f *copyFlags) copyOne(ctx context.Context, copier *migrate.Copier, group string) (migrate.Copied, error) {
	if f.flag != exportFlag {
		return f.importOne(ctx, copier, group)
	}
	daemon := &laneClient{&f.clientFlags, copier.From.Client.Client}
	keys, err := daemon.parkedKeys(ctx, group)
	if err != nil {
		return migrate.Copied{Group: group, Partitions: []migrate.CopiedPartition{}}, err
	}
	export := *copier
	export.Uneven = keys.Spread > 0
	export.Allow = func(viewRepeats int64) (string, error) {
		keys.Spread += viewRepeats
		if len(keys.Keys) > 0 {
			return allowParked(&keys, f.force)
		}
		return allowRepeats(keys.Spread, f.force || !f.execute)
	}
	report, err := export.Copy(ctx, group)
	daemon.warnOfRate(ctx, &report)
	daemon.warnOfPause(ctx, &report)
	return report, err
}

// importOne warns of the parked keys that the import spares, and of the keys that it takes back.
func (f *copyFlags) importOne(ctx context.Context, copier *migrate.Copier, group string) (migrate.Copied, error) {
	keys := (&laneClient{&f.clientFlags, copier.To.Client.Client}).keysForNote(ctx, group)
	report, err := copier.Copy(ctx, group)
	var spared int
	var repeats int64
	for _, p := range report.Partitions {
		spared += countSpared(keys.Keys, p.Topic, p.Partition, p.New)
		if at, uneven := unevenAt(&keys, p.Topic, p.Partition, p.Current); uneven {
			repeats += max(0, at.Highest-p.New)
		}
	}
	var warnings []string
	if spared > 0 {
		warnings = append(warnings, sparedText(spared))
	}
	if repeats > 0 {
		warnings = append(warnings, repeatsText(repeats))
	}
	report.Warning = strings.Join(warnings, "; ")
	return report, err
}

func (a *app) printCopies(f *copyFlags, groups []migrate.Copied) error {
	t := table{heading: []string{"GROUP", "TOPIC", "PARTITION", "CURRENT", "NEW", "LOG-END", "LAG-BEFORE", "LAG-AFTER", "NOTE"}}
	var refusals []string
	for _, g := range groups {
		if g.Error != "" {
			refusals = append(refusals, printable(fmt.Sprintf("group %s: %s", g.Group, g.Error)))
			continue
		}
		if g.Warning != "" {
			a.warnf("group %s: %s", printable(g.Group), g.Warning)
		}
		for _, p := range g.Partitions {
			note := ""
			if p.Current != nil && p.New < *p.Current {
				note = "rewinds"
			}
			t.add(g.Group, p.Topic, p.Partition, orDash(p.Current), p.New, p.LogEnd, p.LagBefore, p.LagAfter, note)
		}
	}
	summary := "%s would be copied. Nothing has been changed; add --execute to apply.\n"
	if f.execute {
		summary = "%s copied.\n"
	}
	var err error
	switch {
	case f.output == formatJSON:
		err = a.printJSON(copyReport{f.execute, groups})
	case len(t.rows) > 0:
		if err = a.printTable(&t); err == nil {
			_, err = fmt.Fprintf(a.stdout, summary, plural(len(groups)-len(refusals), "group"))
		}
	case refusals == nil:
		_, err = fmt.Fprintln(a.stdout, "No group has committed offsets.")
	}
	for _, line := range refusals {
		fmt.Fprintln(a.stderr, "coordinatord:", line)
	}
	if err == nil && refusals != nil {
		return errReported
	}
	return err
}
