package main

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// logStoreFlag chose the log store up to v0.5.0. It is accepted so that a daemon starts with the settings of that release.
const logStoreFlag = "raft-log-store"

func registerLogStore(fs *pflag.FlagSet) {
	fs.String(logStoreFlag, "", "has no effect")
	fs.Lookup(logStoreFlag).Hidden = true
}

func (a *app) warnOfLogStore(fs *pflag.FlagSet) {
	if fs.Changed(logStoreFlag) {
		a.warnf("--%s has no effect, so remove it: the log is kept in segments, and a daemon converts an older one when it starts", logStoreFlag)
	}
}

// convertLogCommand answers those who follow the manual of v0.5.0. It fails, because a script must not take the log for converted.
func (a *app) convertLogCommand() *cobra.Command {
	return &cobra.Command{
		Use: "convert-log", Hidden: true, DisableFlagParsing: true,
		RunE: a.body(func(*cobra.Command, []string) error {
			return errors.New("convert-log is no longer needed: a daemon converts its log to segments when it starts")
		}),
	}
}
