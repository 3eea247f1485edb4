package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/daemon/setting"
)

// runsDaemon annotates commands that take the daemon's settings: a key of the file that such a command lacks is an error.
const runsDaemon = "coordinatord_runs_daemon"

// daemonFlags are the settings of serve, dev and check.
type daemonFlags struct {
	config    daemon.Config
	logFormat string
	logLevel  string
}

func newDaemonFlags() *daemonFlags {
	return &daemonFlags{config: daemon.DefaultConfig(), logFormat: "console", logLevel: "info"}
}

// register adds the flags that every daemon takes.
func (d *daemonFlags) register(cmd *cobra.Command) {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[runsDaemon] = "yes"
	c, fs := &d.config, cmd.Flags()
	fs.SortFlags = false

	fs.Uint64Var(&c.NodeID, "node-id", c.NodeID, "this daemon's Raft id, at least 1")
	fs.StringVar(&c.DataDir, "data-dir", c.DataDir, "directory of the daemon's state; one daemon at a time uses it")
	fs.StringVar(&c.Listen, "listen", c.Listen, "bootstrap listener for clients, host:port; no host: every interface")
	fs.StringVar(&c.TLS.Cert, "tls-cert", "", "PEM file with the daemon's certificate and its chain: clients are encrypted on all ports; read again when it changes")
	fs.StringVar(&c.TLS.Key, "tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&c.TLS.Mode, "tls-mode", c.TLS.Mode, "required, or optional: clients without TLS too, on the same ports")
	fs.StringVar(&c.TLS.MinVersion, "tls-min-version", c.TLS.MinVersion, "least version of TLS for clients: 1.2 or 1.3")
	fs.StringVar(&c.TLS.ClientAuth, "tls-client-auth", c.TLS.ClientAuth, "whether clients must show a certificate: none, requested or required")
	fs.StringVar(&c.TLS.ClientCA, "tls-client-ca", "", "PEM file with the authority of clients' certificates; read again when it changes")
	fs.StringVar(&c.TLS.ClientPrincipal, "tls-client-principal", c.TLS.ClientPrincipal, "what says who a client is at Kafka: its login, or its certificate, for which the daemon logs in with a delegation token")
	fs.StringVar(&c.TLS.MappingRules, "tls-principal-mapping-rules", c.TLS.MappingRules, "which user a certificate's name stands for, as in Kafka's ssl.principal.mapping.rules: DEFAULT or RULE:pattern/replacement/[LU],...")
	fs.StringVar(&c.AdvertiseHost, "advertise-host", c.AdvertiseHost, "host that clients are told for every port")
	fs.Var(&portsValue{&c.BrokerPorts}, "broker-ports", "one port per broker, bound at start: first-last")
	fs.Var(&brokerIDValue{&c.FirstBrokerID}, "first-broker-id", "broker id that the first of the broker ports stands for, and those behind it for the next ones; without it each id has a port (default none)")
	fs.DurationVar(&c.AdvertiseReturnDelay, "advertise-return-delay", c.AdvertiseReturnDelay, "in a cluster: how long a daemon must have been back before clients are told its address again")
	fs.StringVar(&c.RaftListen, "raft-listen", c.RaftListen, "where other daemons of the cluster connect, host:port; a single node binds nothing")
	fs.Var(&peersValue{&c.Cluster}, "cluster", "initial voters: id@host:port,... (Raft addresses), the same on every node; empty: a single node")
	fs.StringVar(&c.Join, "join", c.Join, "Raft address of a node of a cluster that exists: with an empty data directory, become a learner of it")
	fs.StringVar(&c.PeerTLS.Cert, "peer-tls-cert", "", "PEM file with this node's certificate for TLS between daemons, read again when it changes")
	fs.StringVar(&c.PeerTLS.Key, "peer-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&c.PeerTLS.CA, "peer-tls-ca", "", "PEM file with the authority of all nodes' certificates, read again when it changes; nobody else may connect to --raft-listen")
	fs.Var(&namesValue{&c.PeerTLS.Names}, "peer-tls-names", "names of certificates that may connect to --raft-listen beside those of the members: name,...")
	fs.BoolVar(&c.PeerTLS.Insecure, "peer-insecure", false, "let --raft-listen be off loopback without TLS: whoever reaches it can read and change all groups")
	fs.DurationVar(&c.RelayTimeout, "relay-timeout", c.RelayTimeout, "in a cluster: how long a group request waits for a leader before its client is told to try again")
	fs.StringVar(&c.HTTP, "http", c.HTTP, "HTTP for the operator, host:port: /metrics, /livez, /readyz, /v1/...; empty: none")
	fs.StringVar(&c.HTTPAccess.TokenFile, "http-token-file", "", "file with the token that --http asks for, but for /livez and /readyz; read again when it changes")
	fs.StringVar(&c.HTTPAccess.Cert, "http-tls-cert", "", "PEM file with the certificate of --http and its chain, read again when it changes")
	fs.StringVar(&c.HTTPAccess.Key, "http-tls-key", "", "PEM file with the certificate's key")
	fs.BoolVar(&c.Pprof, "pprof", c.Pprof, "serve profiles under /debug/pprof/ on --http")
	fs.StringVar(&d.logFormat, "log-format", d.logFormat, "console or json; logs go to standard error")
	fs.StringVar(&d.logLevel, "log-level", d.logLevel, "debug, info, warn or error")
	fs.StringVar(&c.RaftLogStore, "raft-log-store", c.RaftLogStore, "how the Raft log is kept: segments, bbolt or wal (deprecated); convert-log changes it (default the directory's; segments for a new one)")
	fs.DurationVar(&c.Raft.HeartbeatTimeout, "raft-heartbeat-timeout", c.Raft.HeartbeatTimeout, "in a cluster: silence of the leader after which another node stands for election; its lease is half of it")
	fs.DurationVar(&c.Raft.SnapshotInterval, "raft-snapshot-interval", c.Raft.SnapshotInterval, "how often to see whether a snapshot is due, at least 5ms")
	fs.Uint64Var(&c.Raft.SnapshotThreshold, "raft-snapshot-threshold", c.Raft.SnapshotThreshold, "log entries after which a snapshot is due")
	fs.Uint64Var(&c.Raft.TrailingLogs, "raft-trailing-logs", c.Raft.TrailingLogs, "log entries kept behind a snapshot; 0 stands for the default (default 1024; in a cluster 50000, and at least 100)")
	fs.DurationVar(&c.Raft.WriteBehind, "raft-write-behind", c.Raft.WriteBehind, "how often the copy of the state on disk is brought up to date, at least 1ms")
	fs.BoolVar(&c.LeaderHints, "leader-hints", c.LeaderHints, "let Fetch above version 15 through and rewrite the leader hints in its answers (slower)")
	fs.Var(setting.Word(&c.GroupAuthorization, gateway.RightsKafka, gateway.RightsLog, gateway.RightsOff), "group-authorization", "who may do what to groups: kafka asks Kafka for each client, log lets everybody through and logs what Kafka would refuse, off asks nobody")
	fs.DurationVar(&c.AuthorizationCache, "authorization-cache", c.AuthorizationCache, "how long a client's right to a group may outlive its removal in Kafka, at most 1h; 0: Kafka is asked at each request")
	fs.BoolVar(&c.Migration.Adopt, "adopt-offsets", false, "a group that is new to the daemon begins at the offsets that Kafka has for it")
	fs.BoolVar(&c.Migration.Mirror, "mirror-offsets", false, "copy committed offsets, and deletions, to Kafka's own groups")
	fs.DurationVar(&c.Migration.Interval, "mirror-interval", c.Migration.Interval, "how often changed offsets are copied to Kafka, at least 10ms")
	fs.DurationVar(&c.StopTimeout, "stop-timeout", c.StopTimeout, "how long a stop takes at most: for requests in flight, and in a cluster for clients to go to other daemons")

	fs.Var(setting.Millis(&c.ConnectionsMaxIdle, 0), "connections.max.idle.ms", "close a client's connection after this many milliseconds without a request")
	fs.Int32Var(&c.TransactionVersion, "transaction-version", c.TransactionVersion, "highest transaction.version offered to clients, 1 or 2; 0 turns transactional offset commits off")
	fs.Int64Var(&c.ViewCacheBytes, "view-cache-bytes", c.ViewCacheBytes, "memory for the records that readers of views share")
	fs.StringVar(&c.ViewCompression, "view-compression", c.ViewCompression, "codec of the batches that views and filtered fetches send: producer (the codec that they have in Kafka), or none, which saves processor time and sends more bytes")
	fs.StringVar(&c.ViewSpillDir, "view-spill-dir", "", "directory for records that slower readers of views still need and that do not fit into --view-cache-bytes; empty: they are read from Kafka again")
	fs.Int64Var(&c.ViewSpillBytes, "view-spill-bytes", c.ViewSpillBytes, "most bytes in --view-spill-dir")
	fs.Int32Var(&c.SocketRequestMaxBytes, "socket.request.max.bytes", c.SocketRequestMaxBytes, "largest request in bytes")

	for _, s := range setting.Group(&c.Group) {
		fs.Var(s.Value, s.Key, s.Usage)
	}
}

// registerKafka adds the flags about the real cluster.
func (d *daemonFlags) registerKafka(cmd *cobra.Command) {
	cmd.Flags().Var(&hostsValue{&d.config.KafkaBrokers}, "kafka-brokers", "the Kafka cluster: host:port,... (required)")
	cmd.Flags().DurationVar(&d.config.KafkaRefresh, "kafka-refresh-interval", d.config.KafkaRefresh, "how often to look for brokers and topics that came, went or moved; failed dials lead to a look at once")
	d.registerSecurity(cmd)
}

func (d *daemonFlags) registerSecurity(cmd *cobra.Command) {
	s, fs := &d.config.Security, cmd.Flags()
	fs.StringVar(&s.Protocol, "kafka-security-protocol", s.Protocol, "connections to Kafka, those of clients too: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; with SASL clients must log in")
	fs.StringVar(&s.Mechanism, "kafka-sasl-mechanism", s.Mechanism, "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")
	fs.StringVar(&s.Username, "kafka-sasl-username", s.Username, "user name for PLAIN and SCRAM")
	fs.StringVar(&s.Password, "kafka-sasl-password", s.Password, "password for PLAIN and SCRAM; others can read a command line, so prefer the file or the environment")
	fs.StringVar(&s.PasswordFile, "kafka-sasl-password-file", "", "file with the password, read again when it changes; a newline at its end does not count")
	fs.StringVar(&s.OAuthToken, "kafka-sasl-oauth-token", s.OAuthToken, "token for OAUTHBEARER")
	fs.StringVar(&s.OAuthTokenFile, "kafka-sasl-oauth-token-file", s.OAuthTokenFile, "file with the token, read at every login")
	fs.StringVar(&s.TLSCA, "kafka-tls-ca", "", "PEM file with the authority of the brokers' certificates; the system's authorities without it")
	fs.StringVar(&s.TLSCert, "kafka-tls-cert", "", "PEM file with a certificate to show to the brokers")
	fs.StringVar(&s.TLSKey, "kafka-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&s.TLSServerName, "kafka-tls-server-name", "", "name in the brokers' certificates, where it is not that of their address")
	for _, name := range secretFlags {
		_ = fs.SetAnnotation(name, secret, []string{"yes"})
	}
}

// finishSecurity validates, and sees whether the password can be read.
func (d *daemonFlags) finishSecurity() (daemon.Security, error) {
	s := &d.config.Security
	if s.PasswordFile != "" {
		if s.Password != "" {
			return daemon.Security{}, usagef("--kafka-sasl-password, --kafka-sasl-password-file: only one of them can give the password")
		}
		if _, err := certs.ReadSecret(s.PasswordFile); err != nil {
			return daemon.Security{}, usagef("--kafka-sasl-password-file: %w", err)
		}
	}
	return *s, s.Validate()
}

// finish reads what the flags only name and validates the whole.
func (d *daemonFlags) finish() (daemon.Config, error) {
	if _, err := d.finishSecurity(); err != nil {
		return daemon.Config{}, err
	}
	if err := checkLogging(d.logFormat, d.logLevel); err != nil {
		return daemon.Config{}, err
	}
	return d.config, d.config.Validate()
}

// finishStart is finish for a daemon that is about to run.
func (d *daemonFlags) finishStart() (daemon.Config, error) {
	if _, err := d.finish(); err != nil {
		return daemon.Config{}, err
	}
	return d.config, d.config.ValidateStart()
}

// given lists, for the log, the settings that somebody chose, wherever; the others have the defaults of this version. The
// line names the data directory by itself, and secrets are not shown.
func given(fs *pflag.FlagSet) map[string]string {
	out := make(map[string]string)
	fs.Visit(func(f *pflag.Flag) {
		switch {
		case f.Name == "data-dir" || f.Annotations[commandLineOnly] != nil:
		case f.Annotations[secret] != nil && f.Value.String() != "":
			out[f.Name] = "(secret)"
		default:
			out[f.Name] = f.Value.String()
		}
	})
	return out
}
