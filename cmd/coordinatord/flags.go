package main

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/internal/gateway"
)

// runsDaemon annotates commands that take the daemon's settings: a key of the file that such a command lacks is an error.
const runsDaemon = "coordinatord_runs_daemon"

// daemonFlags are the settings of serve, dev and check.
type daemonFlags struct {
	config    daemon.Config
	logFormat string
	logLevel  string
	set       *pflag.FlagSet // nil before register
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
	d.set = fs

	fs.Uint64Var(&c.NodeID, "node-id", c.NodeID, "Raft id of this daemon, at least 1")
	fs.StringVar(&c.DataDir, "data-dir", c.DataDir, "directory for the daemon's state; only one daemon can use it at a time")
	fs.StringVar(&c.Listen, "listen", c.Listen, "bootstrap listener for clients, host:port; without a host, all interfaces (default localhost:9192; :9192 if another host is advertised)")
	fs.StringVar(&c.TLS.Cert, "tls-cert", "", "PEM file with the daemon's certificate chain; enables TLS on all client ports; reloaded when it changes")
	fs.StringVar(&c.TLS.Key, "tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&c.TLS.Mode, "tls-mode", c.TLS.Mode, "required, or optional to also accept plaintext clients on the same ports")
	fs.StringVar(&c.TLS.MinVersion, "tls-min-version", c.TLS.MinVersion, "minimum TLS version for clients: 1.2 or 1.3")
	fs.StringVar(&c.TLS.ClientAuth, "tls-client-auth", c.TLS.ClientAuth, "whether clients must present a certificate: none, requested or required")
	fs.StringVar(&c.TLS.ClientCA, "tls-client-ca", "", "PEM file with the CA of clients' certificates; reloaded when it changes")
	fs.StringVar(&c.TLS.ClientPrincipal, "tls-client-principal", c.TLS.ClientPrincipal, "source of a client's Kafka principal: login (SASL), or certificate, for which the daemon uses a delegation token or --kafka-tls-client-pairs")
	fs.StringVar(&c.TLS.KeyPairs, "kafka-tls-client-pairs", "", "directory with the clients' key pairs, for brokers with only mutual TLS; reloaded when it changes")
	fs.StringVar(&c.TLS.MappingRules, "tls-principal-mapping-rules", c.TLS.MappingRules, "maps certificate names to users, like Kafka's ssl.principal.mapping.rules: DEFAULT or RULE:pattern/replacement/[LU],...")
	fs.BoolVar(&c.TLS.Insecure, "clients-insecure", false, "allow client ports off loopback without the TLS, or the certificate, that the daemon itself needs for Kafka")
	fs.StringVar(&c.AdvertiseHost, "advertise-host", c.AdvertiseHost, "host advertised to clients for every port")
	registerLoadBalancer(fs, &c.LoadBalancer)
	fs.Var(&portsValue{&c.BrokerPorts}, "broker-ports", "one port per broker, all bound at startup: first-last")
	fs.Var(&brokerIDValue{&c.FirstBrokerID}, "first-broker-id", "broker id of the first broker port, with consecutive ids on consecutive ports; without it, any id gets a port (default none)")
	fs.DurationVar(&c.AdvertiseReturnDelay, "advertise-return-delay", c.AdvertiseReturnDelay, "in a cluster: how long a returning daemon must be up before it is advertised to clients again")
	fs.StringVar(&c.RaftListen, "raft-listen", c.RaftListen, "peer port for the other daemons, host:port; bound only with --cluster or --join")
	fs.Var(&peersValue{&c.Cluster}, "cluster", "initial voters: id@host:port,... (peer ports), the same on every node; empty runs a single node")
	fs.StringVar(&c.Join, "join", c.Join, "peer port of any node of an existing cluster; a daemon with an empty data directory joins as a learner")
	fs.StringVar(&c.Role, "role", c.Role, "voter, or data: with --join, a daemon that serves clients and never gets a vote")
	fs.StringVar(&c.Rack, "rack", "", "this daemon's rack, as in broker.rack: it is advertised for that rack's brokers, and reads views from replicas there")
	fs.StringVar(&c.PeerTLS.Cert, "peer-tls-cert", "", "PEM file with this node's certificate for TLS between daemons; reloaded when it changes")
	fs.StringVar(&c.PeerTLS.Key, "peer-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&c.PeerTLS.CA, "peer-tls-ca", "", "PEM file with the CA of all nodes' certificates, which the peer port then requires; reloaded when it changes")
	fs.Var(&namesValue{&c.PeerTLS.Names}, "peer-tls-names", "certificate names that may use the peer port in addition to the members: name,...")
	fs.BoolVar(&c.PeerTLS.Insecure, "peer-insecure", false, "allow a peer port without TLS on an address other than loopback; anyone who reaches it can read and change all groups")
	fs.DurationVar(&c.RelayTimeout, "relay-timeout", c.RelayTimeout, "in a cluster: how long a group request waits for a leader before it fails with a retriable error")
	fs.StringVar(&c.HTTP, "http", c.HTTP, "address of the HTTP API (/metrics, /livez, /readyz, /v1/...), host:port; empty disables it")
	fs.StringVar(&c.HTTPAccess.TokenFile, "http-token-file", "", "file with the token that --http requires, except for /livez and /readyz; reloaded when it changes")
	fs.BoolVar(&c.HTTPAccess.Insecure, "http-insecure", false, "allow --http without a token on an address other than loopback; anyone who reaches it can read all groups and search for keys")
	fs.StringVar(&c.HTTPAccess.LagTokenFile, "http-lag-token-file", "", "file with a second token, which opens only /v1/groups/GROUP/lag, for autoscalers; reloaded when it changes")
	fs.BoolVar(&c.HTTPAccess.KeySearch, "http-key-search", c.HTTPAccess.KeySearch, "let whois and the web page search a topic's records for a key; with false they need the key's partition")
	fs.StringVar(&c.HTTPAccess.Cert, "http-tls-cert", "", "PEM file with the certificate chain of --http; reloaded when it changes")
	fs.StringVar(&c.HTTPAccess.Key, "http-tls-key", "", "PEM file with the certificate's key")
	fs.BoolVar(&c.Pprof, "pprof", c.Pprof, "serve profiles under /debug/pprof/ on --http")
	fs.StringVar(&d.logFormat, "log-format", d.logFormat, "console or json; logs go to standard error")
	fs.StringVar(&d.logLevel, "log-level", d.logLevel, "debug, info, warn or error")
	registerLogStore(fs)
	fs.DurationVar(&c.Raft.HeartbeatTimeout, "raft-heartbeat-timeout", c.Raft.HeartbeatTimeout, "in a cluster: how long the leader may be silent before a follower starts an election; the leader's lease is half of it")
	fs.DurationVar(&c.Raft.SnapshotInterval, "raft-snapshot-interval", c.Raft.SnapshotInterval, "how often to check whether a snapshot is due, at least 5ms")
	fs.Uint64Var(&c.Raft.SnapshotThreshold, "raft-snapshot-threshold", c.Raft.SnapshotThreshold, "log entries after which a snapshot is due")
	fs.Uint64Var(&c.Raft.TrailingLogs, "raft-trailing-logs", c.Raft.TrailingLogs, "log entries kept after a snapshot; 0 selects the default (default 1024; in a cluster 50000, and at least 100)")
	fs.DurationVar(&c.Raft.WriteBehind, "raft-write-behind", c.Raft.WriteBehind, "shortest time between updates of the on-disk copy of the state, at least 1ms")
	fs.BoolVar(&c.LeaderHints, "leader-hints", c.LeaderHints, "allow Fetch above version 15 and rewrite the leader hints in its responses; reduces throughput")
	fs.Var(setting.Word(&c.GroupAuthorization, gateway.RightsKafka, gateway.RightsLog, gateway.RightsOff), "group-authorization", "kafka enforces Kafka's ACLs on groups, log allows everything and logs what Kafka would deny, off checks nothing")
	fs.DurationVar(&c.AuthorizationCache, "authorization-cache", c.AuthorizationCache, "how long a granted permission on a group is cached, at most 1h; 0 checks every request with Kafka")
	fs.BoolVar(&c.AssumeNoHostACLs, "assume-no-host-acls", false, "do not read Kafka's ACLs, because none of them names a host; clients could get around one that does")
	fs.VarPF(adoptValue{&c.Migration.Adopt}, "adopt-offsets", "", "look at Kafka's group before a group starts, and take its offsets; a group for which the daemon lacks ACLs stays on Kafka; false ignores Kafka's groups").NoOptDefVal = "true"
	fs.StringVar(&c.Migration.Groups, daemon.CoordinateGroupsFlag, c.Migration.Groups, "regular expression for the whole names of groups that the daemon coordinates, besides those with lanes; the others stay on Kafka; a match on any daemon counts")
	fs.VarPF(mirrorValue{&c.Migration.Mirror}, "mirror-offsets", "", "copy committed offsets and deletions to Kafka's own groups, so that each can roll back; auto needs adoption and --group-authorization kafka; false mirrors only the groups that came from Kafka").NoOptDefVal = string(daemon.MirrorAlways)
	fs.DurationVar(&c.Migration.Interval, "mirror-interval", c.Migration.Interval, "how often changed offsets are copied to Kafka, at least 10ms")
	fs.DurationVar(&c.LagInterval, "lag-interval", c.LagInterval, "how often the leader measures the lag of all groups, at least 100ms; 0 measures a group only when it is requested")
	fs.IntVar(&c.LagMaxGauges, "lag-max-gauges", c.LagMaxGauges, "most pairs of group and topic that have lag gauges in /metrics")
	fs.DurationVar(&c.StopTimeout, "stop-timeout", c.StopTimeout, "time limit of a graceful shutdown: for requests in flight and, in a cluster, for clients to move to other daemons")

	fs.Var(setting.Millis(&c.ConnectionsMaxIdle, 0), "connections.max.idle.ms", "close a client's connection after this many milliseconds without a request")
	fs.Int32Var(&c.Connections.Total, "max.connections", c.Connections.Total, "most client connections of this daemon, over all ports; further ones are closed at once. By default, as many as the limit on open files allows")
	fs.Int32Var(&c.Connections.PerIP, "max.connections.per.ip", c.Connections.PerIP, "most connections from one client address, which a PROXY header may name, over all ports")
	fs.Var(&transactionVersionValue{&c.TransactionVersion}, "transaction-version",
		"highest transaction.version offered to clients: 1, 2, or auto for the brokers' if the daemon has the rights; 0 turns transactional offset commits off")
	fs.Var(setting.Bytes(&c.ClientBufferBytes), "client-buffer-bytes", "memory for the large responses of all clients together, at least 4 MiB; 0: a quarter of --view-cache-bytes, and at least 16 MiB")
	fs.Var(setting.Bytes(&c.ViewCacheBytes), "view-cache-bytes", "size of the record cache for lanes, views and workers; unless it is set, at most a quarter of the container's memory limit")
	fs.StringVar(&c.ViewCompression, "view-compression", c.ViewCompression, "codec of the batches that views, lanes and filtered fetches send: producer (the codec that they have in Kafka), lz4 (in place of zstd and gzip) or none; the last two save processor time and send more bytes")
	fs.BoolVar(&c.ViewSeparateOffsets, "view-separate-offsets", c.ViewSeparateOffsets, "keep a group's offsets in a topic and in each of its views apart; a change of the name then needs views move; set it on all daemons")
	fs.StringVar(&c.ViewSpillDir, "view-spill-dir", "", "this daemon's own directory for records that slower readers still need and that do not fit into --view-cache-bytes; empty: they are read from Kafka again")
	fs.Var(setting.Bytes(&c.ViewSpillBytes), "view-spill-bytes", "size limit of --view-spill-dir")
	fs.Var(setting.Bytes(&c.SocketRequestMaxBytes), "socket.request.max.bytes", "largest request in bytes")

	fs.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName { return pflag.NormalizedName(flagName(name)) })
	fs.StringVar(&c.LaneGroups, daemon.LaneGroupsFlag, c.LaneGroups, "regular expression for the whole names of groups that have lanes unless lanes disable says otherwise; a match on any daemon counts; also named "+laneGroupsKey)
	fs.BoolVar(&c.LanePacing, "lanes-pacing", c.LanePacing, "size the responses for lanes by the time that a consumer takes for them, so that slow keys are isolated sooner")
	for _, s := range setting.Group(&c.Group) {
		fs.Var(s.Value, s.Key, s.Usage)
	}
	for _, name := range setting.Tuning {
		fs.Lookup(name).Hidden = true
	}
}

// registerKafka adds the flags for the connections to Kafka.
func (d *daemonFlags) registerKafka(cmd *cobra.Command) {
	cmd.Flags().Var(&hostsValue{&d.config.KafkaBrokers}, "kafka-brokers", "the Kafka cluster: host:port,... (required)")
	cmd.Flags().DurationVar(&d.config.KafkaRefresh, "kafka-refresh-interval", d.config.KafkaRefresh, "how often to refresh broker and topic metadata; a failed dial triggers an immediate refresh")
	d.registerSecurity(cmd)
}

func (d *daemonFlags) registerSecurity(cmd *cobra.Command) {
	s, fs := &d.config.Security, cmd.Flags()
	fs.StringVar(&s.Protocol, "kafka-security-protocol", s.Protocol, "for all connections to Kafka: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; with SASL, clients must log in too")
	fs.StringVar(&s.Mechanism, "kafka-sasl-mechanism", s.Mechanism, "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")
	fs.StringVar(&s.Username, "kafka-sasl-username", s.Username, "user name for PLAIN and SCRAM")
	fs.StringVar(&s.Password, "kafka-sasl-password", s.Password, "password for PLAIN and SCRAM; other users can read a command line, so prefer the file or the environment")
	fs.StringVar(&s.PasswordFile, "kafka-sasl-password-file", "", "file with the password; reloaded when it changes; a trailing newline is ignored")
	fs.StringVar(&s.OAuthToken, "kafka-sasl-oauth-token", s.OAuthToken, "token for OAUTHBEARER")
	fs.StringVar(&s.OAuthTokenFile, "kafka-sasl-oauth-token-file", s.OAuthTokenFile, "file with the token, read at every login")
	fs.StringVar(&s.OAuthExtensions, "kafka-sasl-oauth-extensions", "", "SASL extensions for OAUTHBEARER, as name=value,name=value, without Java's prefix extension_")
	fs.StringVar(&s.TLSCA, "kafka-tls-ca", "", "PEM file with the CA of the brokers' certificates; without it, the system's CAs")
	fs.StringVar(&s.TLSCert, "kafka-tls-cert", "", "PEM file with a client certificate for the brokers")
	fs.StringVar(&s.TLSKey, "kafka-tls-key", "", "PEM file with the certificate's key")
	fs.StringVar(&s.TLSServerName, "kafka-tls-server-name", "", "name in the brokers' certificates, if it differs from their address")
	for _, name := range secretFlags {
		_ = fs.SetAnnotation(name, secret, []string{"yes"})
	}
}

// validSecurity returns the validated security settings. It also checks that the password file can be read.
func (d *daemonFlags) validSecurity() (daemon.Security, error) {
	s := &d.config.Security
	if s.PasswordFile != "" {
		if s.Password != "" {
			return daemon.Security{}, usagef("--kafka-sasl-password, --kafka-sasl-password-file: set only one of them")
		}
		if _, err := certs.ReadSecret(s.PasswordFile); err != nil {
			return daemon.Security{}, usagef("--kafka-sasl-password-file: %w", err)
		}
	}
	return *s, s.Validate()
}

// validConfig returns the validated configuration.
func (d *daemonFlags) validConfig() (daemon.Config, error) {
	if _, err := d.validSecurity(); err != nil {
		return daemon.Config{}, err
	}
	if err := checkLogging(d.logFormat, d.logLevel); err != nil {
		return daemon.Config{}, err
	}
	d.config.Listen = cmp.Or(d.config.Listen, d.config.DefaultListen())
	d.config.GivenSettings = nil
	for _, s := range setting.OfBrokers(&d.config.Group) {
		if d.set != nil && d.set.Changed(s.Key) {
			d.config.GivenSettings = append(d.config.GivenSettings, s.Key)
		}
	}
	return d.config, d.config.Validate()
}

// startConfig is validConfig with the additional checks for a daemon that is about to run.
func (d *daemonFlags) startConfig() (daemon.Config, error) {
	if _, err := d.validConfig(); err != nil {
		return daemon.Config{}, err
	}
	return d.config, d.config.ValidateStart()
}

// explicitSettings returns, for the log, the settings from the command line, the environment and the file. Secrets are masked, and the
// data directory is left out because the log line has a field for it.
func explicitSettings(fs *pflag.FlagSet) map[string]string {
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
