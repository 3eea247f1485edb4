# The jobs of make ci (the tier gate) and of make verify (both tiers), in the order in which they run. See docs/internals/jobs.md.
#
#   tools    programs on the PATH, or the checks below; without them the job fails
#   timeout  at most 15m, for each shard or part
#   shards   so many jobs, which get SHARD=1/N to N/N
#   parts    a job for each pattern of the beginnings of Go test names, and one for all other tests; they get PART
#   shared   it uses one broker together with the shared jobs next to it
#   docs     a change of this page, or of "all" pages, repeats it
#
# make interop runs the jobs named interop-*, and with INTEROP=quick those named quick-*.

# These variables change the tests, so results are kept apart by their values.
variables: [ACLS, BROKERS, COLD, CONTROL, CUTS, DAEMON, DISRUPTIONS, EPISODE, FAULTS, FROM, FUZZTIME, GO, GOFLAGS, GORACE, INTEROP, INTEROP_KAFKA, KILLS, KILLS_WAL,
  MINUTES, OPERATIONS, PAGE, PART, PLATFORMS, RAPID_CHECKS, RAPID_SEED, RECORDS, ROWS, SEED, SEEDS, SHARD, STEPS, TARGET, TRACE, TRANSACTIONS]

tools:
  cc: hash "$(go env CC)"
  chromium: command -v "${CHROMIUM:-chromium}" || hash chromium-browser || hash google-chrome
  root: test "$(id -u)" = 0
  venv: python3 -c 'import ensurepip, venv'

jobs:
  # The gate needs neither root nor a browser.
  - {name: lint,                 tier: gate, timeout: 15m, command: make lint}
  - {name: types,                tier: gate, timeout: 5m,  command: make types, tools: [venv, node, npm]}
  - {name: test,                 tier: gate, timeout: 15m, command: make test, tools: [cc]}
  - {name: docs,                 tier: gate, timeout: 10m, command: make docs-check, tools: [cc], docs: all}
  - {name: test-long,            tier: gate, timeout: 15m, command: make test-long, tools: [cc]}
  - {name: harnesses,            tier: gate, timeout: 5m,  command: make interop-harnesses, tools: [python3]}
  - {name: sim-short,            tier: gate, timeout: 10m, command: make -j2 -k --output-sync sim STEPS=400000}
  - {name: quick-differential,   tier: gate, timeout: 10m, command: make interop-differential, tools: &kafka [java, javac, mvn], docs: &differences docs/reference/divergences.md}
  - {name: quick-lanes,          tier: gate, timeout: 10m, command: make interop-lanes INTEROP=quick, tools: &clients [java, javac, mvn, venv, node, npm, kcat], shared: true, docs: *differences}
  - {name: quick-lane-logs,      tier: gate, timeout: 10m, command: make interop-lane-logs INTEROP=quick, tools: *kafka, shared: true}
  - {name: quick-habits,         tier: gate, timeout: 10m, command: make interop-habits INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-rollout,        tier: gate, timeout: 10m, command: make interop-rollout INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-stuck,          tier: gate, timeout: 10m, command: make interop-stuck INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-lag,            tier: gate, timeout: 10m, command: make interop-lag INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-scale,          tier: gate, timeout: 10m, command: make interop-scale INTEROP=quick, tools: *kafka, shared: true}
  - {name: quick-exactly-once,   tier: gate, timeout: 10m, command: make interop-exactly-once INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-views,          tier: gate, timeout: 10m, command: make interop-views INTEROP=quick, tools: *clients, shared: true}
  - {name: quick-acl,            tier: gate, timeout: 10m, command: make interop-acl INTEROP=quick, tools: *kafka}

  # Simulations and faults.
  - {name: sim,                  tier: full, timeout: 15m, command: make -j2 -k --output-sync sim}
  - {name: sim-twin,             tier: full, timeout: 10m, command: make sim-twin}
  - {name: selftest,             tier: full, timeout: 15m, command: make -j2 -k --output-sync selftest}
  - {name: fuzz,                 tier: full, timeout: 15m, command: make fuzz, shards: 5}
  - {name: stalls,               tier: full, timeout: 15m, command: make test-stalls STALLED=quick-race, tools: [cc, pkill]}
  - {name: stalls-plain,         tier: full, timeout: 15m, command: make test-stalls STALLED='quick-plain quick-smoke', tools: [cc, pkill]}
  - {name: stalls-long,          tier: full, timeout: 15m, command: make test-stalls STALLED=long-packages-race, tools: [cc, pkill]}
  - {name: stalls-long-rest,     tier: full, timeout: 15m, command: make test-stalls STALLED='-j2 long-packages-plain long-tests-race long-tests-plain', tools: [cc, pkill]}
  - {name: crash,                tier: full, timeout: 15m, command: make crash}
  - {name: faults,               tier: full, timeout: 15m, command: make faults}
  - {name: durability,           tier: full, timeout: 10m, command: make durability, tools: [strace]}
  - {name: linearizability,      tier: full, timeout: 15m, command: make linearizability}
  - {name: chaos,                tier: full, timeout: 15m, command: make chaos TARGET=0}
  - {name: cuts,                 tier: full, timeout: 15m, command: make cuts TARGET=0, tools: [root, ip, nft, java, javac, mvn, venv]}

  # Real clients on a real Kafka. The quick matrix has the only rows of a cluster beside a single broker.
  - {name: quick-matrix,         tier: full, timeout: 15m, command: make interop-matrix INTEROP=quick, tools: *clients, docs: *differences}
  - {name: soak,                 tier: full, timeout: 15m, command: make soak MINUTES=5, tools: *clients}
  - {name: interop-matrix,       tier: full, timeout: 15m, command: make interop-matrix, tools: *clients, docs: *differences, shards: 21}
  - {name: interop-follower,     tier: full, timeout: 15m, command: make interop-follower, tools: *kafka, docs: *differences}
  - {name: interop-deviations,   tier: full, timeout: 15m, command: make interop-deviations, tools: *kafka, docs: *differences}
  - {name: interop-streams,      tier: full, timeout: 15m, command: make interop-streams, tools: *kafka, parts: [TestStreamsGroup, TestState|TestInstances, TestA, TestMany|TestChangelogs]}
  - {name: interop-scale,        tier: full, timeout: 15m, command: make interop-scale, tools: *kafka, parts: [TestKills, TestFaults, TestCount|TestShop|TestSettings, TestEvidence, TestLife, TestRefused]}
  - {name: interop-topologies,   tier: full, timeout: 15m, command: make interop-topologies, tools: *kafka, shards: 6}
  - {name: interop-streams-apps, tier: full, timeout: 15m, command: make interop-streams-apps, tools: *kafka, docs: docs/guides/streams-scale.md}
  - {name: interop-joins,        tier: full, timeout: 15m, command: make interop-streams-joins, tools: *kafka}
  - {name: interop-spring,       tier: full, timeout: 15m, command: make interop-spring-streams, tools: *kafka}
  - {name: interop-views,        tier: full, timeout: 15m, command: make interop-views, tools: *clients}
  - {name: interop-lane-logs,    tier: full, timeout: 15m, command: make interop-lane-logs, tools: *clients, parts: [TestTable]}
  - {name: interop-producers,    tier: full, timeout: 15m, command: make interop-lane-producers, tools: *clients}
  - {name: interop-habits,       tier: full, timeout: 15m, command: make interop-habits, tools: *clients, parts: [TestHabits]}
  - {name: interop-rollout,      tier: full, timeout: 15m, command: make interop-rollout, tools: *clients, parts: [TestKills, TestRollingDeploys|TestOverSASLSSL, TestOverMutualTLS, TestPauses|TestMishaps, TestCopies|TestWaysBack, TestGuard, TestOdd|TestBroker|TestHidden]}
  - {name: interop-stuck,        tier: full, timeout: 15m, command: make interop-stuck, tools: *clients}
  - {name: interop-lag,          tier: full, timeout: 15m, command: make interop-lag, tools: *clients}
  - {name: interop-autoscaling,  tier: full, timeout: 15m, command: make interop-autoscaling, tools: *clients}
  - {name: interop-worker,       tier: full, timeout: 15m, command: make interop-worker, tools: *clients}
  - {name: interop-txn-topic,    tier: full, timeout: 15m, command: make interop-exactly-once KILLS=80 ROWS=on-topic, tools: *clients}
  - {name: interop-txn-level1,   tier: full, timeout: 15m, command: make interop-exactly-once KILLS=80 ROWS=on-topic TRANSACTIONS=1, tools: *clients}
  - {name: interop-txn-upgrade,  tier: full, timeout: 15m, command: make interop-txn-upgrade, tools: *clients}
  - {name: interop-txn-view,     tier: full, timeout: 15m, command: make interop-exactly-once KILLS=60 ROWS=on-view, tools: *clients}
  - {name: interop-txn-lanes,    tier: full, timeout: 15m, command: make interop-exactly-once KILLS=60 ROWS=on-lanes, tools: *clients}
  - {name: interop-franz,        tier: full, timeout: 15m, command: make interop-franz, tools: *kafka}
  - {name: interop-acl,          tier: full, timeout: 15m, command: make interop-acl interop-tokens, tools: *clients}
  - {name: interop-share,        tier: full, timeout: 15m, command: make interop-share, tools: *kafka}
  - {name: interop-guard-member, tier: full, timeout: 15m, command: make interop-guard-member, tools: *kafka}
  - {name: interop-one-port,     tier: full, timeout: 15m, command: make interop-one-port, tools: *clients}
  - {name: interop-tenants,      tier: full, timeout: 10m, command: make interop-tenants, tools: *clients}
  - {name: interop-migration,    tier: full, timeout: 15m, command: make interop-migration, tools: *kafka}
  - {name: interop-go,           tier: full, timeout: 15m, command: make interop-go, tools: *kafka}
  - {name: interop-twin,         tier: full, timeout: 15m, command: make interop-twin, tools: *kafka}
  - {name: interop-flights,      tier: full, timeout: 15m, command: make interop-flights, tools: *clients}
  - {name: interop-engines,      tier: full, timeout: 15m, command: make interop-engines, tools: *clients, shards: 3}
  # The oldest broker that is tested: OldVersion in internal/test/realkafka.
  - {name: interop-old-logs,     tier: full, timeout: 15m, command: make interop-lane-logs ROWS=TestTable INTEROP_KAFKA=3.7.2, tools: *kafka}
  - {name: interop-old-clients,  tier: full, timeout: 15m, command: make -k interop-lanes interop-views interop-exactly-once INTEROP=quick INTEROP_KAFKA=3.7.2, tools: *clients}

  # Operation and release.
  - {name: rolling,              tier: full, timeout: 15m, command: make rolling, tools: *clients}
  - {name: bench-conditions,     tier: full, timeout: 10m, command: make bench-conditions, tools: *kafka}
  - {name: demo-streams,         tier: full, timeout: 10m, command: make demo-streams, tools: *kafka}
  - {name: page-dev,             tier: full, timeout: 10m, command: make page PAGE=quick, tools: [chromium, node, npm]}
  - {name: page,                 tier: full, timeout: 10m, command: make page, tools: [chromium, node, npm, java, mvn]}
  - {name: deploy-check,         tier: full, timeout: 15m, command: make deploy-check, tools: [java, mvn, systemd-analyze], docs: docs/guides/lag.md}
  - {name: chart-check,          tier: full, timeout: 15m, command: make chart-check, docs: docs/guides/deployment.md}
  # A first build for all four platforms can take a whole job, so this one leaves half of them in Go's cache.
  - {name: release-darwin,       tier: full, timeout: 15m, command: 'make release PLATFORMS=darwin/amd64,darwin/arm64'}
  - {name: release-check,        tier: full, timeout: 15m, command: make release-check, tools: [root, systemd-analyze], docs: docs/guides/worker.md}
