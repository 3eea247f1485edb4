package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
)

func (a *app) viewsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "views",
		Short: "Manage views: topics shown with more partitions than they have",
	}
	return a.parentCommand(cmd, a.viewsCreateCommand(), a.viewsListCommand(), a.viewsDescribeCommand(), a.viewsUpdateCommand(), a.viewsDeleteCommand(), a.viewsMoveCommand())
}

// oneView refuses a command line that does not name one view.
func oneView(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usagef("expected exactly one VIEW")
	}
	return nil
}

// atLeastOneView refuses a command line that names no view.
func atLeastOneView(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return usagef("expected at least one VIEW")
	}
	return nil
}

// viewResult is the JSON output of views create.
type viewResult struct {
	View       string `json:"view"`
	Topic      string `json:"topic"`
	Factor     int32  `json:"factor"`
	Partitions int32  `json:"partitions"`
	Listed     bool   `json:"listed"`
}

func (a *app) viewsCreateCommand() *cobra.Command {
	var c clientFlags
	var topic string
	var factor int32
	cmd := &cobra.Command{
		Use:   "create VIEW --of TOPIC --factor N",
		Short: "Create a view with N times as many partitions as its topic",
		Long: `Creates a view: the topic's records under another name, in N times as many
partitions. Nothing is added in Kafka.

Clients find a view by its name, but not in the list of all topics. Some need it
there, such as Quix Streams, user interfaces and lag exporters: add --listed.
Check pattern subscriptions first, also those of MirrorMaker and of sinks. A
pattern such as orders.* matches the listed view orders.x8 beside its topic, and
reads every record twice.`,
		Args: oneView,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			switch {
			case topic == "":
				return usagef("--of is needed: the topic that the view shows")
			case !cmd.Flags().Changed("factor"):
				return usagef("--factor is needed: the number of virtual partitions per real partition")
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			return a.createView(ctx, &c, args[0], topic, factor, changedViewSettings(cmd))
		}),
	}
	cmd.Flags().StringVar(&topic, "of", "", "the topic that the view shows")
	cmd.Flags().Int32Var(&factor, "factor", 0, "virtual partitions per real partition, at least 2")
	for _, name := range []string{"of", "factor"} {
		_ = cmd.Flags().SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	registerViewSettings(cmd)
	c.kafkaFlags(cmd)
	return cmd
}

func (a *app) createView(ctx context.Context, c *clientFlags, name, topic string, factor int32, settings map[string]*string) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(c.timeout.Milliseconds()))
	maps.DeleteFunc(settings, func(_ string, value *string) bool { return *value == "false" }) // the default
	settings[view.ConfigOf], settings[view.ConfigFactor] = &topic, new(strconv.Itoa(int(factor)))
	created, err := admin.CreateTopic(ctx, -1, -1, settings, name)
	if err != nil {
		return fmt.Errorf("cannot create the view %s: %w", printable(name), c.topicError(created.ErrMessage, err))
	}
	if kafka.AutoCreatesTopics(ctx, client) {
		_, _ = fmt.Fprintln(a.stderr, "Warning:", kafka.AutoCreateWarning)
	}
	if c.output == formatJSON {
		return a.printJSON(viewResult{name, topic, factor, created.NumPartitions, settings[view.ConfigListed] != nil})
	}
	_, err = fmt.Fprintf(a.stdout, "%s shows %s with %d partitions.\n", printable(name), printable(topic), created.NumPartitions)
	return err
}

// topicError explains the error of a topic request. message is the error message of the response, if it has one.
func (c *clientFlags) topicError(message string, err error) error {
	switch {
	case strings.HasPrefix(message, "Unknown topic config name"):
		return fmt.Errorf("the server at --bootstrap %s is Kafka itself, or a daemon that does not support views", strings.Join(c.bootstrap, ","))
	case message != "":
		return errors.New(printable(message))
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return errors.New("there is no such view")
	}
	return c.explain(err)
}

func (a *app) viewsListCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the views",
		Args:  cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			var list httpapi.Views
			if err := c.get(ctx, "/v1/views", &list); err != nil {
				return err
			}
			if c.output == formatJSON {
				return a.printJSON(list)
			}
			t := table{heading: []string{"VIEW", "TOPIC", "FACTOR", "PARTITIONS", "SERVES"}}
			for _, v := range list.Views {
				serves := "yes"
				if v.Listed {
					serves = "yes, listed"
				}
				t.add(v.View, v.Topic, v.Factor, v.Partitions, cmp.Or(v.Problem, prefixed(serves+", but ", strings.Join(v.Warnings, "; ")), serves))
			}
			return a.printTable(&t)
		}),
	}
	c.httpFlags(cmd)
	return cmd
}

func (a *app) viewsDescribeCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "describe VIEW...",
		Short: "Show the topic, partitions and state of views",
		Args:  atLeastOneView,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			var list httpapi.Views
			if err := c.get(ctx, "/v1/views", &list); err != nil {
				return err
			}
			views := make([]httpapi.View, len(args))
			for i, name := range args {
				at := slices.IndexFunc(list.Views, func(v httpapi.View) bool { return v.View == name })
				if at < 0 {
					return fmt.Errorf("there is no view %s", printable(name))
				}
				views[i] = list.Views[at]
			}
			if c.output == formatJSON {
				return a.printJSON(views)
			}
			for _, v := range views {
				if _, err := fmt.Fprint(a.stdout, describeView(&v)); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	c.httpFlags(cmd)
	return cmd
}

// describeView returns a summary line for a view, and an indented line for each setting or warning.
func describeView(v *httpapi.View) string {
	lines := []string{fmt.Sprintf("view %s (%s): the topic %s with %s instead of %d, %s", printable(v.View), v.ID, printable(v.Topic),
		plural(int(v.Partitions), "partition"), v.TopicPartitions, viewState(v))}
	if v.Grown {
		lines = append(lines, fmt.Sprintf("partitions were added to its topic (partitions x factor at each step: %s): %s", printable(v.Layout), view.GrowthCost))
	}
	if v.Listed {
		lines = append(lines, "listed: every client sees it in the list of topics, and "+patternRisk)
	}
	for _, warning := range v.Warnings {
		lines = append(lines, prefixed("warning: ", warning))
	}
	return strings.Join(lines, "\n  ") + "\n"
}

func viewState(v *httpapi.View) string {
	switch {
	case v.Problem != "":
		return prefixed("stopped: ", v.Problem)
	case v.RefusedBatches != nil:
		return "serves only up to a batch that cannot be split"
	}
	return "serves"
}

// prefixed puts a prefix before a text, if there is one.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + printable(text)
}

// viewDeletion is the result of deleting one view.
type viewDeletion struct {
	View    string `json:"view"`
	Deleted bool   `json:"deleted"`
	Error   string `json:"error,omitempty"`
}

func (a *app) viewsDeleteCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "delete VIEW...",
		Short: "Delete views; their topics stay",
		Long: `Deletes views, even while they are read. Do not reuse the name for another view:
with another factor, or after the topic has grown, the new view's partitions
have other records.
` + ownOffsetsRisk + `.`,
		Args: atLeastOneView,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			return a.deleteViews(ctx, &c, args)
		}),
	}
	c.kafkaFlags(cmd)
	return cmd
}

func (a *app) deleteViews(ctx context.Context, c *clientFlags, names []string) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	results := make([]viewDeletion, len(names))
	failed := false
	for i, name := range names {
		results[i].View = name
		if err := c.deleteView(ctx, client, name); err != nil {
			results[i].Error, failed = err.Error(), true
		} else {
			results[i].Deleted = true
		}
	}
	if c.output == formatJSON {
		err = a.printJSON(results)
	} else {
		t := table{heading: []string{"VIEW", "DELETED", "REASON"}}
		for _, d := range results {
			t.add(d.View, d.Deleted, d.Error)
		}
		err = a.printTable(&t)
	}
	if slices.ContainsFunc(results, func(d viewDeletion) bool { return d.Deleted }) {
		_, _ = fmt.Fprintf(a.stderr, "Warning: a new view that reuses the name of a deleted view may number its partitions differently. %s.\n", ownOffsetsRisk)
	}
	if err == nil && failed {
		err = errReported
	}
	return err
}

// deleteView deletes a view with DeleteTopics. It first verifies that the name is a view, and then deletes by id: a typo must not
// delete a real topic.
func (c *clientFlags) deleteView(ctx context.Context, client *kgo.Client, name string) error {
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx, name)
	if err == nil {
		err = topics[name].Err
	}
	if err != nil {
		return c.topicError("", err)
	}
	described, err := admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return c.topicError("", err)
	}
	configs, err := described.On(name, nil)
	switch {
	case err != nil:
		return fmt.Errorf("cannot read the config of %s: %w", printable(name), err)
	case configs.Err != nil:
		return c.topicError(configs.ErrMessage, configs.Err)
	case !slices.ContainsFunc(configs.Configs, func(c kadm.Config) bool { return c.Key == view.ConfigOf }):
		return errors.New("it is a topic, not a view")
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(c.timeout.Milliseconds())
	t := kmsg.NewDeleteTopicsRequestTopic()
	t.TopicID = topics[name].ID
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, client)
	switch {
	case err != nil:
		return c.explain(err)
	case len(resp.Topics) != 1:
		return errors.New("the daemon's response omits the view")
	}
	message := ""
	if m := resp.Topics[0].ErrorMessage; m != nil {
		message = *m
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return c.topicError(message, err)
	}
	return nil
}
