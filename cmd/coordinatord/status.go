package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// statusReport is the JSON output of status.
type statusReport struct {
	httpapi.Cluster
	httpapi.Readiness
	Kafka         httpapi.Kafka  `json:"kafka"`
	GroupsByState map[string]int `json:"groups_by_state"`
	Attention     attention.List `json:"attention"`
}

func (a *app) statusCommand() *cobra.Command {
	var c clientFlags
	var short bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a daemon's status and the groups that need attention",
		Long: `Shows the status of a running daemon, and each group that needs attention with
the next command. Exits 1 if the daemon is not ready, whatever its groups do.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			return a.status(ctx, &c, short, a.connectionFlags(cmd))
		}),
	}
	c.httpFlags(cmd)
	cmd.Flags().BoolVar(&short, "short", false, "show only readiness and its reasons: a health check for containers")
	return cmd
}

func (a *app) status(ctx context.Context, c *clientFlags, short bool, connection string) error {
	var report statusReport
	code, body, err := c.http.fetch(ctx, "/readyz")
	if err != nil {
		return err
	}
	if code != http.StatusOK && code != http.StatusServiceUnavailable || json.Unmarshal(body, &report.Readiness) != nil {
		return fmt.Errorf("the server at %s is not coordinatord", c.http.addr)
	}
	if short {
		return a.printReady(c.output, &report.Readiness)
	}
	if err := c.get(ctx, "/v1/cluster?probe=true", &report.Cluster); err != nil {
		return err
	}
	if err := c.get(ctx, "/v1/kafka", &report.Kafka); err != nil {
		return err
	}
	needs := c.attention(ctx, &report.Cluster)
	for i := range needs.Items {
		needs.Items[i].Next += connection
	}
	report.Attention = needs.List
	if report.Ready {
		report.GroupsByState = needs.GroupsByState
	}
	if err := a.printStatus(c.output, &report); err != nil {
		return err
	}
	return reported(report.Ready)
}

func (a *app) printReady(output format, r *httpapi.Readiness) (err error) {
	if output == formatJSON {
		err = a.printJSON(r)
	} else {
		_, err = fmt.Fprintf(a.stdout, "ready: %s\n", readyText(r))
	}
	if err != nil {
		return err
	}
	return reported(r.Ready)
}

// reported returns errReported unless ok is true.
func reported(ok bool) error {
	if !ok {
		return errReported
	}
	return nil
}

func readyText(r *httpapi.Readiness) string {
	if r.Ready {
		return "yes"
	}
	return "no: " + printable(strings.Join(r.Reasons, "; "))
}

func (a *app) printStatus(output format, r *statusReport) error {
	if output == formatJSON {
		return a.printJSON(r)
	}
	if err := a.printDaemon(r); err != nil {
		return err
	}
	_, err := fmt.Fprint(a.stdout, attentionText(&r.Attention))
	return err
}

func (a *app) printDaemon(r *statusReport) error {
	leader := fmt.Sprint(r.LeaderID)
	if r.LeaderID == 0 {
		leader = "none known"
	}
	if _, err := fmt.Fprintf(a.stdout, "node %d, leader %s, term %d\nready: %s\n", r.NodeID, leader, r.Term, readyText(&r.Readiness)); err != nil {
		return err
	}
	kafka := r.Kafka
	if slices.ContainsFunc(r.Reasons, func(reason string) bool { return strings.HasSuffix(reason, kafka.Problem) }) {
		kafka.Problem = "" // already printed among the reasons
	}
	if _, err := fmt.Fprintf(a.stdout, "Kafka: %s\n", kafkaText(&kafka)); err != nil {
		return err
	}
	nodes := table{heading: []string{"NODE", "ROLE", "BOOTSTRAP", "RAFT", "VOTER"}}
	racks := slices.ContainsFunc(r.Nodes, func(n httpapi.Node) bool { return n.Rack != "" })
	if racks {
		nodes.heading = append(nodes.heading, "RACK")
	}
	for _, n := range r.Nodes {
		role := "follower"
		switch {
		case n.Down:
			role = "down"
		case n.Data && !n.Voter:
			role = "data"
		case r.LeaderID == 0:
			role = "-"
		case r.LeaderID == n.ID:
			role = "leader"
		}
		if r.Standalone {
			n.Raft = "-"
		}
		row := []any{n.ID, role, n.Bootstrap, n.Raft, n.Voter}
		if racks {
			row = append(row, n.Rack)
		}
		nodes.add(row...)
	}
	if err := a.printTable(&nodes); err != nil {
		return err
	}
	if q := r.Quorum; q != nil && q.Available < q.Voters {
		if _, err := fmt.Fprintln(a.stdout, printable(q.Outlook)); err != nil {
			return err
		}
	}
	for _, n := range r.Nodes {
		if err := a.printRefusal(n.Refused); err != nil {
			return err
		}
	}
	if r.GroupsByState == nil {
		return nil
	}
	groups := table{heading: []string{"GROUPS", "STATE"}}
	for _, state := range sortedKeys(r.GroupsByState) {
		groups.add(r.GroupsByState[state], state)
	}
	if len(groups.rows) == 0 {
		groups.add(0, "")
	}
	return a.printTable(&groups)
}

func kafkaText(k *httpapi.Kafka) string {
	switch {
	case k.Reachable:
		text := fmt.Sprintf("cluster %s, brokers %s", printable(k.ClusterID), cmp.Or(joinInts(k.Brokers), "none"))
		if k.Problem != "" {
			text += "; " + printable(k.Problem)
		}
		return text
	case k.ClusterID == "":
		return "no response yet: " + cmp.Or(printable(k.Error), "connecting")
	default:
		return fmt.Sprintf("cluster %s is unreachable: %s", printable(k.ClusterID), printable(k.Error))
	}
}
