package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// clientFlags say how an operator's command reaches a running daemon.
type clientFlags struct {
	http      httpClient
	bootstrap []string
	timeout   time.Duration
	output    format
	security  daemonFlags // only what concerns SASL
}

// httpFlags adds what a command needs that asks the daemon's HTTP.
func (c *clientFlags) httpFlags(cmd *cobra.Command) {
	c.http.register(cmd)
	c.common(cmd)
}

// kafkaFlags adds what a command needs that speaks Kafka's protocol with the daemon.
func (c *clientFlags) kafkaFlags(cmd *cobra.Command) {
	c.bootstrap = []string{"localhost:9192"}
	cmd.Flags().Var(&hostsValue{&c.bootstrap}, "bootstrap", "the daemon's bootstrap listener, host:port")
	c.security = *newDaemonFlags()
	c.security.registerSecurity(cmd)
	c.common(cmd)
}

func (c *clientFlags) common(cmd *cobra.Command) {
	c.timeout, c.output = 15*time.Second, formatText
	cmd.Flags().DurationVar(&c.timeout, "timeout", c.timeout, "how long the whole command may take")
	registerOutput(cmd, &c.output)
}

// get fetches one JSON answer into v.
func (c *clientFlags) get(ctx context.Context, path string, v any) error {
	if len(path) > httpapi.MaxTargetBytes {
		return usagef("a name or key is too long: the request has %d bytes, and the daemon takes %d", len(path), httpapi.MaxTargetBytes)
	}
	status, body, err := c.http.fetch(ctx, path)
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		var p httpapi.Problem
		if json.Unmarshal(body, &p) != nil || p.Error == "" {
			p.Error = http.StatusText(status)
		} else if status == http.StatusNotFound {
			return errors.New(printable(p.Error)) // the daemon names what is missing
		}
		return fmt.Errorf("the daemon at %s answered %d: %s", c.http.addr, status, printable(p.Error))
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("what answers at %s is no coordinatord: %w", c.http.addr, err)
	}
	return nil
}

// refused returns the cause of a failed request; when nobody could be asked, it names the address.
func (c *clientFlags) refused(err error) error {
	addr := strings.Join(c.bootstrap, ",")
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		return fmt.Errorf("no daemon answers at --bootstrap %s: %w", addr, dial)
	}
	if closed, ok := errors.AsType[*kgo.ErrFirstReadEOF](causeOf(err)); ok {
		// Only its text tells whether the port takes TLS, or a login, that the command did not bring.
		if strings.Contains(closed.Error(), "SASL") {
			return fmt.Errorf("the port at --bootstrap %s asks for a login: set --kafka-security-protocol to SASL_PLAINTEXT or SASL_SSL, with --kafka-sasl-mechanism and what it needs", addr)
		}
		return fmt.Errorf("the port at --bootstrap %s closes the connection at once: see whether --kafka-security-protocol fits it, which may ask for TLS or not", addr)
	}
	return unwrapShard(err)
}

// admin connects to the daemon as a Kafka client; the caller closes it.
func (c *clientFlags) admin() (*kadm.Client, error) {
	client, err := c.client()
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// client is admin for requests that kadm does not have.
func (c *clientFlags) client() (*kgo.Client, error) {
	security, err := c.security.finishSecurity()
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{kgo.SeedBrokers(c.bootstrap...), kgo.ClientID("coordinatord-cli"), kgo.RetryTimeout(c.timeout)}
	auth, err := security.ClientOptions()
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(opts, auth...)...)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap: %w", err)
	}
	return client, nil
}
