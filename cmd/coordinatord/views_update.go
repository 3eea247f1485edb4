package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/view"
)

// patternRisk is the consequence of listing a view.
const patternRisk = "a pattern subscription that matches both the view and its topic reads every record twice"

// registerViewSettings adds the flags that views create and views update share.
func registerViewSettings(cmd *cobra.Command) {
	cmd.Flags().Bool("listed", false, "show the view in every client's list of topics; "+patternRisk)
	_ = cmd.Flags().SetAnnotation("listed", commandLineOnly, []string{"yes"})
}

// changedViewSettings returns the topic configs for the settings that are on the command line. The others stay as they are.
func changedViewSettings(cmd *cobra.Command) map[string]*string {
	configs := map[string]*string{}
	if f := cmd.Flags().Lookup("listed"); f.Changed {
		configs[view.ConfigListed] = new(f.Value.String())
	}
	return configs
}

// ownOffsetsRisk is the consequence of renumbering a view's partitions under the same name.
const ownOffsetsRisk = "Readers that keep their own offsets, such as Flink and Spark, would skip records without an error"

// updatedView is the JSON output of update.
type updatedView struct {
	View       string `json:"view"`
	Partitions int32  `json:"partitions"`
}

func (a *app) viewsUpdateCommand() *cobra.Command {
	var c clientFlags
	var renumber, force bool
	cmd := &cobra.Command{
		Use:   "update VIEW",
		Short: "Change a view's settings, bind it to a recreated topic, or renumber it",
		Long: `A view grows with its topic by itself, and needs no update for that. --listed
and --listed=false also work while it is read. Without either, it stays as it is.

A view stops when its topic is deleted and recreated. Stop its consumers, update
it, and start them again: they start like groups without committed offsets.

--renumber gives a view whose topic has grown the partition numbers of a new
view, with even shares. Stop its consumers first. Groups resume without a loss;
if records would repeat, the command says how many and needs --force. The numbers
then refer to other records, and only the offsets of groups are converted.
` + ownOffsetsRisk + `:
give those a new view of another name instead.`,
		Args: oneView,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			if renumber {
				if err := a.allowRenumber(ctx, &c, args[0], force); err != nil {
					return err
				}
			}
			settings := changedViewSettings(cmd)
			settings[view.ConfigUpdate], settings[view.ConfigRenumber] = new("true"), new(strconv.FormatBool(renumber))
			return a.updateView(ctx, &c, args[0], settings)
		}),
	}
	cmd.Flags().BoolVar(&renumber, "renumber", false, "renumber the partitions after the topic has grown; readers that keep their own offsets then skip records")
	_ = cmd.Flags().SetAnnotation("renumber", commandLineOnly, []string{"yes"})
	forceFlag(cmd, &force, "renumber although that repeats records")
	registerViewSettings(cmd)
	c.kafkaFlags(cmd)
	return cmd
}

func (a *app) updateView(ctx context.Context, c *clientFlags, name string, settings map[string]*string) error {
	admin, err := c.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	admin.SetTimeoutMillis(int32(c.timeout.Milliseconds()))
	updated, err := admin.CreateTopic(ctx, -1, -1, settings, name)
	if err != nil {
		return fmt.Errorf("cannot update the view %s: %w", printable(name), c.topicError(updated.ErrMessage, err))
	}
	if c.output == formatJSON {
		return a.printJSON(updatedView{name, updated.NumPartitions})
	}
	_, err = fmt.Fprintf(a.stdout, "%s has %d partitions.\n", printable(name), updated.NumPartitions)
	return err
}
