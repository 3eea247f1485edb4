package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/gateway"
)

// checkedSettings are the settings of serve that the help of check lists besides Kafka's: the addresses to dial, those that it judges, and logging.
var checkedSettings = []string{"listen", "advertise-host", "advertise-template", "advertise-port-offset", "node-id", "broker-ports", "first-broker-id", "cluster", "tls-cert", "tls-key", "tls-client-auth", "tls-client-ca", "tls-client-principal", "tls-principal-mapping-rules", "peer-tls-cert", "peer-tls-key", "peer-tls-ca", "adopt-offsets", "coordinate-groups", "lanes-groups", "mirror-offsets", "transaction-version", "rack", "max.connections.per.ip", "http", "http-token-file", "http-insecure", "tls-mode", "clients-insecure", "raft-listen", "peer-insecure", "data-dir", "assume-no-host-acls", "log-format", "log-level"}

// finding is one line of check as JSON.
type finding struct {
	OK   bool   `json:"ok"`
	Text string `json:"text"`
	// Note marks a problem that affects only a feature that is not enabled; OK is true.
	Note bool `json:"note,omitempty"`
}

func (a *app) checkCommand() *cobra.Command {
	d := newDaemonFlags()
	d.logLevel = "error" // the findings report the problems
	output, timeout := formatText, time.Minute
	var certFile, keyFile, transactionalID, group string
	cmd := &cobra.Command{
		Use:   "check --kafka-brokers host:port,...",
		Short: "Dial the brokers and all advertised addresses; exit 1 on errors",
		Long: `Says whether this release starts with the settings, so run it before an upgrade.
Dials the brokers at their advertised listeners, and every address that the
daemon advertises to clients, which must lead to the daemon. With --cluster it
also dials each node's peer port. Then it says whether these brokers and the
daemon's ACLs allow lanes, views, moving groups, and transactions.
It fails if a group of --coordinate-groups would stay on Kafka for want of an ACL.

Give it the daemon's settings (--config, or the same environment) while the
daemon runs. The result holds for the machine that check runs on. Settings of
serve that are not listed below are accepted and ignored.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			d.config.DataDir = cmp.Or(d.config.DataDir, "unused") // validation requires it
			cfg, err := d.validConfig()
			if err != nil {
				return err
			}
			cfg.Release = version()
			var client *tls.Certificate
			if certFile != "" || keyFile != "" {
				if client, _, err = certs.ReadPair(certFile, keyFile); err != nil {
					return usagef("--check-tls-cert, --check-tls-key: a certificate and its key are needed: %w", err)
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			log := newLogger(d.logFormat, d.logLevel, a.stderr)
			list := findingsOf(daemon.Check(ctx, cfg, client, log), true)
			wrong, notes := daemon.CheckHostACLs(ctx, &cfg)
			list = slices.Concat(list, findingsOf(wrong, true), findingsOf(notes, false))
			wrong, notes = daemon.CheckProof(ctx, &cfg)
			list = slices.Concat(list, findingsOf(wrong, true), findingsOf(notes, false))
			list = append(list, findingsOf(daemon.CheckFeatures(ctx, cfg, group), false)...)
			wanted := slices.ContainsFunc([]string{"transaction-version", "check-transactional-id", "check-group"}, cmd.Flags().Changed)
			transactions, version := daemon.CheckTransactions(ctx, cfg, transactionalID, group, log)
			list = slices.Concat(list, findingsOf(transactions, wanted), findingsOf(version, false))
			list = append(list, findingsOf(daemon.CheckViews(ctx, cfg), false)...)
			return a.printFindings(output, list)
		}),
	}
	d.register(cmd)
	d.registerKafka(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = !strings.HasPrefix(f.Name, "kafka-") && !slices.Contains(checkedSettings, f.Name)
	})
	cmd.Flags().StringVar(&certFile, "check-tls-cert", "", "PEM file with a client certificate for the daemon")
	cmd.Flags().StringVar(&keyFile, "check-tls-key", "", "PEM file with the certificate's key")
	cmd.Flags().StringVar(&transactionalID, "check-transactional-id", "coordinatord-check", "transactional id for which the daemon's ACLs are checked")
	cmd.Flags().StringVar(&group, "check-group", "coordinatord-check", "group for which the daemon's ACLs are checked: for moving groups, and for --transaction-version 2")
	registerOutput(cmd, &output)
	cmd.Flags().DurationVar(&timeout, "timeout", timeout, "time limit for the whole command")
	return cmd
}

// findingsOf turns problems into notes unless the checked feature is required.
func findingsOf(findings []gateway.Finding, required bool) []finding {
	list := make([]finding, len(findings))
	for i, f := range findings {
		list[i] = finding{OK: f.OK || !required, Text: printable(f.Text), Note: !f.OK && !required}
	}
	return list
}

func (a *app) printFindings(output format, list []finding) error {
	wrong := 0
	for _, f := range list {
		if !f.OK {
			wrong++
		}
	}
	if output == formatJSON {
		if err := a.printJSON(list); err != nil {
			return err
		}
	} else {
		for _, f := range list {
			mark := "ok   "
			if !f.OK {
				mark = "WRONG"
			} else if f.Note {
				mark = "note "
			}
			if _, err := fmt.Fprintln(a.stdout, mark, f.Text); err != nil {
				return err
			}
		}
		if _, err := fmt.Fprintf(a.stdout, "%d of %d wrong.\n", wrong, len(list)); err != nil {
			return err
		}
	}
	if wrong > 0 {
		return errReported
	}
	return nil
}
