package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const groupFlag = "group"

// acceptGroupEitherWay lets every command that names a group take it as an argument or by --group.
func acceptGroupEitherWay(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		acceptGroupEitherWay(child)
	}
	switch {
	case cmd.Flags().Lookup(groupFlag) != nil:
		cmd.Args = argumentsAsGroupFlag
	case strings.HasPrefix(cmd.Use, cmd.Name()+" GROUP"):
		groups := cmd.Flags().StringArray(groupFlag, nil, "the `GROUP`, in place of the argument")
		_ = cmd.Flags().SetAnnotation(groupFlag, commandLineOnly, []string{"yes"})
		check, body := cmd.Args, cmd.RunE
		cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, slices.Concat(args, *groups)) }
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return body(cmd, slices.Concat(args, *groups)) }
	}
}

func argumentsAsGroupFlag(cmd *cobra.Command, args []string) error {
	fs := cmd.Flags()
	switch {
	case len(args) == 0:
		return nil
	case len(args) > 1 || fs.Changed(groupFlag):
		return usagef("unexpected argument %q: the group is named already", args[len(args)-1])
	}
	return fs.Set(groupFlag, args[0])
}
