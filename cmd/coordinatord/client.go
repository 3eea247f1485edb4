package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// clientFlags configure the connection of a command to a running daemon.
type clientFlags struct {
	http      httpClient
	bootstrap []string
	timeout   time.Duration
	output    format
	security  daemonFlags // only the TLS and SASL settings are used

	bootstrapFlag string // the flag that sets bootstrap, for error messages; "": --bootstrap
}

// httpFlags registers the flags of a command that uses the daemon's HTTP API.
func (c *clientFlags) httpFlags(cmd *cobra.Command) {
	c.http.register(cmd)
	c.common(cmd)
}

// kafkaFlags registers the flags of a command that connects to the daemon as a Kafka client.
func (c *clientFlags) kafkaFlags(cmd *cobra.Command) {
	c.bootstrap = []string{"localhost:9192"}
	cmd.Flags().Var(&hostsValue{&c.bootstrap}, "bootstrap", "the daemon's bootstrap listener, host:port")
	c.security = *newDaemonFlags()
	c.security.registerSecurity(cmd)
	c.common(cmd)
}

func (c *clientFlags) common(cmd *cobra.Command) {
	c.timeout, c.output = 15*time.Second, formatText
	cmd.Flags().DurationVar(&c.timeout, "timeout", c.timeout, "time limit for the whole command")
	registerOutput(cmd, &c.output)
}

// get fetches a JSON response into v.
func (c *clientFlags) get(ctx context.Context, path string, v any) error {
	if len(path) > httpapi.MaxTargetBytes {
		return usagef("a name or key is too long: the request has %d bytes, and the limit is %d", len(path), httpapi.MaxTargetBytes)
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
			return errors.New(printable(p.Error)) // it names the missing group, topic or partition
		}
		return fmt.Errorf("the daemon at %s responded with status %d: %s", c.http.addr, status, printable(p.Error))
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("the server at %s is not coordinatord: %w", c.http.addr, err)
	}
	return nil
}

// explain returns the cause of a failed request. A connection error gets the address and the flag to check.
func (c *clientFlags) explain(err error) error {
	addr := "--" + cmp.Or(c.bootstrapFlag, bootstrapFlag) + " " + strings.Join(c.bootstrap, ",")
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		return fmt.Errorf("cannot connect to %s: %w", addr, dial)
	}
	if closed, ok := errors.AsType[*kgo.ErrFirstReadEOF](firstShardError(err)); ok {
		if s := c.security.config.Security; s.Protocol == "SSL" && s.TLSCert != "" {
			return fmt.Errorf("the port at %s closed the connection: it needs a SASL login, cannot reach Kafka, "+
				"or has no usable key pair for the subject of --kafka-tls-cert; the daemon's log says which", addr)
		}
		// Only the error's text distinguishes a missing SASL login from a TLS mismatch.
		if strings.Contains(closed.Error(), "SASL") {
			return fmt.Errorf("the port at %s requires a SASL login: set --kafka-security-protocol to SASL_PLAINTEXT or SASL_SSL, with --kafka-sasl-mechanism and its credentials", addr)
		}
		return fmt.Errorf("the port at %s closed the connection at once: check that --kafka-security-protocol matches its use of TLS", addr)
	}
	if refused := firstShardError(err); errors.Is(refused, kerr.SaslAuthenticationFailed) {
		return errors.New(printable(refused.Error())) // only the broker's message names a missing OAuth extension
	}
	return rootCause(err)
}

// admin connects to the daemon as a Kafka client; the caller closes it.
func (c *clientFlags) admin() (*kadm.Client, error) {
	client, err := c.client()
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// commandClientID returns a client id that no member of a group has. A command that was shown lanes would take them for partitions.
func commandClientID() string { return "coordinatord-cli-" + rand.Text()[:8] }

// client is like admin, for requests that kadm lacks.
func (c *clientFlags) client(more ...kgo.Opt) (*kgo.Client, error) {
	security, err := c.security.validSecurity()
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{kgo.SeedBrokers(c.bootstrap...), kgo.ClientID(commandClientID()), kgo.RetryTimeout(c.timeout)}
	auth, err := security.ClientOptions()
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(append(opts, auth...), more...)...)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", cmp.Or(c.bootstrapFlag, bootstrapFlag), err)
	}
	return client, nil
}
