# The targets of make that test or release, with their commands, and the jobs by which make ci and make verify run them.
# See docs/internals/jobs.md.
#
# A target has:
#   name     for make; the comment after it is its line in make help, or for a "part" in make interop SUITE=list and its like
#   run      its command, for bash after the prelude; without one, the target is the Makefile's own
#   dir      the directory of the command, if not the root
#   tools    programs on the PATH, or the checks below; without them its jobs fail
#   docs     a change of this page, or of "all" pages, repeats its jobs
#   jobs     each runs make with this target, for at most 25 minutes
#
# A job has:
#   name     if not the target's; make interop runs those named interop-*, and with INTEROP=quick those named quick-*
#   tier     gate for make ci, whose jobs need neither root nor a browser; full for make verify alone
#   with     variables for make
#   tools    if not the target's
#   shards   so many jobs, which get SHARD=1/N to N/N
#   parts    a job for each pattern of the beginnings of Go test names, and one for all other tests; they get PART
#   shared   it uses one broker together with the other shared jobs

# These variables change the tests, so results are kept apart by their values.
variables: [ACLS, BROKERS, COLD, CONTROL, CUTS, DAEMON, DISRUPTIONS, EPISODE, FAULTS, FROM, FUZZTIME, GOFLAGS, GORACE, INTEROP, INTEROP_KAFKA, KILLS,
  LONG_HALF, MINUTES, OPERATIONS, PAGE, PART, PLATFORMS, RAPID_CHECKS, RAPID_SEED, RECORDS, ROWS, SEED, SEEDS, SHARD, STALLED, STEPS, TARGET, TRACE, TRANSACTIONS, VERSION]

tools:
  cc: hash "$(go env CC)"
  chromium: command -v "${CHROMIUM:-chromium}" || hash chromium-browser || hash google-chrome
  root: test "$(id -u)" = 0
  venv: python3 -c 'import ensurepip, venv'

prelude: |
  root=$PWD
  : "${SEED:=1}" "${STEPS:=1000000}" "${OPERATIONS:=100000}"
  if [[ $INTEROP == quick ]]; then quick=1; else quick=; fi
  # Tests run in their own directories.
  [[ -z $DAEMON || $DAEMON = /* ]] || DAEMON=$root/$DAEMON
  [[ -z $TRACE || $TRACE = /* ]] || TRACE=$root/$TRACE
  suite() { go test -vet=off -count=1 -v "$@"; }
  tool() { go tool -modfile="$root/internal/tools/go.mod" "$@"; }
  golangci() { for module in . test/interop test/interop/deploy; do (cd $module && tool golangci-lint "$@" --config "$root/.golangci.yml"); done; }
  # each_plant FAULTS COMMAND... runs the command once for each planted fault. It must succeed, which means that it has found the fault.
  each_plant() {
    for plant in $1; do
      echo "== $plant"
      PLANTED_FAULT=$plant "${@:2}" || { echo "the planted fault $plant was not found" >&2; return 1; }
    done
  }
  # prints PATTERN COMMAND... succeeds if the command, which is expected to fail, prints a matching line.
  prints() { { "${@:2}" || true; } | grep -m1 -A1 -E "$1"; }
  planted_test() { go test -c -vet=off -tags plant -ldflags=-w -o "$@"; }
  planted_sim() { go run -tags plant "$1" -expect-violation -seed "$SEED" "${@:2}"; }
  sim() { go run "$@" -seed "$SEED" -steps "$STEPS" ${EPISODE:+-episode "$EPISODE"}; }

targets:
  # Checks of the sources, and tests that need no Kafka.
  - name: lint ## everyday: golangci-lint, which includes go vet, over all modules; tidy go.mod; actionlint
    run: |
      golangci run --allow-parallel-runners ./...
      go mod tidy -diff
      go tool -modfile=internal/tools/actionlint/go.mod actionlint .github/workflows/*.yml
    jobs: [{tier: gate}]
  - name: fmt ## everyday: format all modules
    run: golangci fmt
  - name: types ## everyday: check the type annotations of the Python sources and of the web page
    tools: [venv, node, npm]
    run: |
      make --no-print-directory page-types
      test -x .venv/bin/mypy || { python3 -m venv .venv && .venv/bin/pip install -q mypy==2.5.0; }
      mypy() { .venv/bin/mypy --cache-dir .cache/mypy "$@"; }
      mypy --config-file examples/python/mypy.ini
      mypy --strict --ignore-missing-imports test/interop/drivers/python/transform.py test/bench/clients/batches.py \
        test/interop/*/testdata/*.py test/interop/*/testdata/python
    jobs: [{tier: gate}]
  - name: page-types ## step: check the type annotations of the web page
    dir: test/interop/page
    run: npm ci --no-audit --no-fund --ignore-scripts && npx tsc
  - name: compile ## step: fill Go's build cache for the tests, which on a bare machine takes a third of their time
    tools: [cc]
    run: go build -tags invariants ./... && go build -tags invariants -race ./...
    jobs: [{tier: gate}]
  - {name: test, tools: [cc], jobs: [{tier: gate}]}
  - {name: docs-check, tools: [cc], docs: all, jobs: [{name: docs, tier: gate}]}
  - name: test-long-half ## step: one half of make test-long (LONG_HALF: its targets)
    tools: [cc]
    run: make --no-print-directory -j2 -k $LONG_HALF
    jobs:
      - {name: test-long-race, tier: gate, with: LONG_HALF=long-packages-race}
      - {name: test-long-rest, tier: gate, with: LONG_HALF='long-packages-plain long-tests-race long-tests-plain'}
  - name: test-stalls ## faults: make test test-long (STALLED: other targets), while their processes are stopped for 1.2 s of every 3 s
    tools: [cc, pkill]
    run: test/stalls.sh make -k ${STALLED:-test test-long}
    jobs:
      - {name: stalls, tier: full, with: STALLED=quick-race}
      - {name: stalls-plain, tier: full, with: STALLED='quick-plain quick-smoke'}
      - {name: stalls-long, tier: full, with: STALLED=long-packages-race}
      - {name: stalls-long-rest, tier: full, with: STALLED='-j2 long-packages-plain long-tests-race long-tests-plain'}
  - name: interop-harnesses ## part: the unit tests of the harnesses and of the Python example; they need no Kafka
    tools: [python3]
    dir: test/interop
    run: |
      go test -vet=off ./suite ./differential ./shard
      python3 -m unittest discover -q -s "$root/examples/python"
    jobs: [{name: harnesses, tier: gate}]
  - name: fuzz ## faults: run each fuzz target for FUZZTIME (30s; SHARD=1/5: a fifth of them)
    # By default, minimizing one interesting input may take longer than FUZZTIME.
    run: |
      grep -roE --include='*_test.go' '^func Fuzz\w+' * | LC_ALL=C sort |
        awk -F':func ' -v shard="${SHARD:-1/1}" 'BEGIN {split(shard, s, "/")} (NR - 1) % s[2] + 1 == s[1] {print $1, $2; n++} END {exit !n}' |
        while read -r file target; do
          echo "== $file $target"
          go test -C "${file%/*}" -vet=off -run '^$' -fuzz "^$target$" -fuzztime "${FUZZTIME:-30s}" -fuzzminimizetime 1s </dev/null
        done
    jobs: [{tier: full, shards: 5}]

  # Simulations.
  - name: sim ## faults: simulations in virtual time: SEED (1), STEPS (1000000) (KIND=lanes: one of them; KIND=list names them)
    run: |
      [[ -z $EPISODE ]] || exec make --no-print-directory sim-ranges
      make --no-print-directory -j2 -k sim-ranges sim-lanes sim-consumer sim-homes sim-fence
      make --no-print-directory sim-streams STEPS=$((STEPS / 5))
    jobs: [{name: sim-short, tier: gate, with: STEPS=400000}, {tier: full}]
  - name: sim-ranges ## part: simulate range groups and transactions: SEED (1), STEPS (1000000, and a fifth more with transactions), each kind of event once in 1,000 steps; EPISODE plays one again
    run: sim ./test/sim/cmd/sim
  - name: sim-lanes ## part: simulate lanes: SEED (1), STEPS (1000000); EPISODE plays one again
    run: sim ./test/sim/cmd/sim -lanes
  - name: sim-consumer ## part: simulate the consumer protocol and conversions of groups: SEED (1), STEPS (1000000); EPISODE prints the trace of one
    run: sim ./test/groupsim/cmd/sim
  - name: sim-streams ## part: simulate streams groups (make sim plays a fifth of the steps): SEED (1), STEPS (1000000); EPISODE prints the trace of one
    run: sim ./test/groupsim/cmd/sim -streams
  - name: sim-homes ## part: simulate hand-overs between Kafka and the daemon: SEED (1), STEPS (1000000)
    run: go test -vet=off ./internal/home/handover -run TestRandomRollouts -seed "$SEED" -seeds $((STEPS / 500 + 1))
  - name: sim-fence ## part: simulate stale, new and restored daemons before a scaled application: SEED (1), STEPS (1000000)
    run: go test -vet=off ./internal/streams/fence -run TestRandomScalings -seed "$SEED" -seeds $((STEPS / 500 + 1))
  - name: sim-twin ## part: a view and a real topic of its size must agree, over a model of Kafka's log (only by name): SEED (1), OPERATIONS (100000; one minute)
    run: suite -timeout 0 -run TestModel ./test/twin -seed "$SEED" -operations "$OPERATIONS"
    jobs: [{tier: full}]

  # Planted faults.
  - name: selftest ## faults: plant faults one after another: the simulations have to find each (KIND=lanes: those of one; KIND=list names them)
    run: |
      make --no-print-directory -j2 -k selftest-ranges selftest-lanes selftest-consumer selftest-streams selftest-homes selftest-fence selftest-twin selftest-worker
    jobs: [{tier: full}]
  - name: selftest-ranges ## part: plant faults in range groups and transactions
    run: |
      each_plant 'lost_release resurrected_lease raise_without_lease dropped_step start_above_frontier merge_higher coarse_later_grant
        release_after_return delayed_omission plain_undone staged_lost deposed_marker end_txn_trusted end_txn_unheld start_ignored' \
        planted_sim ./test/sim/cmd/sim -steps 3000000
  - name: selftest-lanes ## part: plant faults in lanes, their fence and challenge, parked keys and probes
    run: |
      lanes() { planted_sim ./test/sim/cmd/sim -lanes "$@"; }
      each_plant 'child_before_parent merge_above_lowest number_reused late_lane_commit fall_back_past_commit backlog_ignored' lanes -steps 3000000
      each_plant 'unfenced_commit unfenced_fetch lost_mark_trusted' lanes -world seeks -steps 3000000
      each_plant 'challenge_stored challenge_forgotten' lanes -world challenges -steps 3000000
      each_plant challenge_at_commit lanes -world sinks -steps 3000000
      each_plant 'merge_passes_park park_forgotten parked_in_interim parked_loss_unseen skips_backlog' lanes -world parks -steps 6000000
      each_plant 'reset_passes_park fold_below_start' lanes -world operators -steps 3000000
      each_plant 'no_witness trial_leaks' lanes -world probes -steps 6000000
  - name: selftest-consumer ## part: plant faults in consumer groups
    run: each_plant 'null_releases strict_epoch growth_unseen' planted_sim ./test/groupsim/cmd/sim
  - name: selftest-streams ## part: plant faults in streams groups
    run: |
      each_plant 'cold_move endless_warmup former_owner_commit lost_assignment orphans_unlisted stale_status task_in_process_twice unrevoked_task' \
        planted_sim ./test/groupsim/cmd/sim -streams
  - name: selftest-homes ## part: plant faults in the hand-over
    run: |
      planted_test bin/planted/homes ./internal/home/handover
      each_plant 'offsets_uncopied return_in_transaction return_unrevoked return_unwritten start_before_guard start_unpinned stranger_ignored
        takeover_unrevoked visitor_returns' prints violation: bin/planted/homes -test.timeout 10m
  - name: selftest-fence ## part: plant faults in the fence around scaled applications
    run: |
      planted_test bin/planted/fence ./internal/streams/fence
      each_plant 'blind_serves draining_serves position_unchecked purge_uncapped witness_ignored' \
        prints violation: bin/planted/fence -test.timeout 10m -test.run TestRandomScalings
  - name: selftest-twin ## part: plant faults in views, one after another: the twin test has to find each
    run: |
      planted_test bin/planted/twin ./test/twin
      each_plant 'stale_epoch stale_end forgotten_stretch renumbered' \
        prints DIFFERENCE bin/planted/twin -test.timeout 10m -test.run TestModel -seed "$SEED" -operations "$OPERATIONS"
  - name: selftest-worker ## part: plant a fault in the worker library's filtered fetch: its test has to find it
    run: |
      prints 'records were committed that no handler has seen' \
        suite -tags plant -ldflags "-X $(go list ./internal/plant).chosen=stale_filter" -run TestARangeGrantedDuringAFetchLosesNothing ./worker

  # Faults of processes, disks and networks.
  - name: crash ## faults: kill -9 under commit load, KILLS (100) times: nothing acknowledged is lost
    run: suite -timeout 30m -run TestAcknowledgedCommitsSurviveKill9 ./test/crash -kills "${KILLS:-100}"
    jobs: [{tier: full}]
  - name: faults ## faults: every fault of test/lab (FAULTS=regexp: some) under steady and under pipelined commits: nothing acknowledged is lost
    run: suite -timeout 30m -parallel 1 -run TestFaults ./test/crash -faults "${FAULTS:-.}"
    jobs: [{tier: full}]
  - name: durability ## faults: count the syncs of a serial client's commits (needs strace), and see a planted lack of them
    tools: [strace]
    run: |
      command -v strace >/dev/null || { echo "make durability needs strace (apt-get install strace)" >&2; exit 1; }
      suite -timeout 10m -tags durability -run 'Synced|Syncs' ./test/crash
    jobs: [{tier: full}]
  - name: linearizability ## faults: what clients commit and fetch while daemons are killed, stopped, cut off and given bad disks has an order; planted faults have none
    run: suite -timeout 30m -tags planted ./test/linear -faults "${FAULTS:-.}"
    jobs: [{tier: full}]
  - name: chaos ## faults: three daemons under load, the leader killed with -9 KILLS (100) times, now and then all: nothing lost, and soon again (TARGET=2s; 0: whenever; FAULTS=regexp: other faults)
    dir: test/interop
    run: go run ./cmd/chaos -kills "${KILLS:-100}" -target "${TARGET:-2s}" ${FAULTS:+-faults "$FAULTS"}
    jobs: [{tier: full, with: TARGET=0}]
  - name: cuts ## faults: as root: CUTS (30) network cuts between three daemons, real brokers and clients, in namespaces of its own (ROWS=regexp: some rows, each once; TARGET=15s; 0: before the heal)
    tools: [root, ip, nft, java, javac, mvn, venv]
    dir: test/interop
    run: |
      go test -vet=off ./cuts
      : "${CUTS:=${ROWS:+0}}"
      go run ./cmd/cuts -cuts "${CUTS:-30}" -rows "$ROWS" -target "${TARGET:-15s}"
    jobs: [{tier: full, with: TARGET=0}]

  # Real clients on a real Kafka.
  - name: interop-differential ## part: the same raw requests get the same responses from Kafka and from the daemon
    tools: &kafka [java, javac, mvn]
    docs: &differences test/interop/differential/divergences.md
    dir: test/interop
    run: go run ./differential/cmd/differential --target daemon
    jobs: [{name: quick-differential, tier: gate}]
  - name: interop-follower ## part: the differential test through a daemon that does not lead
    tools: *kafka
    docs: *differences
    dir: test/interop
    run: go run ./differential/cmd/differential --target follower
    jobs: [{tier: full}]
  - name: interop-deviations ## part: the differential test finds planted deviations
    tools: *kafka
    docs: *differences
    dir: test/interop
    run: go run ./differential/cmd/differential selftest
    jobs: [{tier: full}]
  - name: interop-matrix ## part: every client in every scenario, on Kafka and through the daemon; Kafka's tools (INTEROP=quick: one scenario each; SHARD=1/8: an eighth)
    tools: &clients [java, javac, mvn, venv, node, npm, kcat]
    docs: *differences
    dir: test/interop
    run: go run ./cmd/interop --shard "$SHARD"
    # The quick matrix has the only rows of a cluster beside a single broker.
    jobs: [{name: quick-matrix, tier: full, with: INTEROP=quick}, {tier: full, shards: 21}]
  - name: interop-lanes ## part: every plain client on lanes, from 1 to 8 members and back; ACLs, joined topics, the way back to Kafka (part of SUITE=matrix; INTEROP=quick: one row for each library)
    tools: *clients
    docs: *differences
    dir: test/interop
    run: go run ./cmd/interop --scenarios lanes --brokers 1 --tools=false
    jobs:
      - {name: quick-lanes, tier: gate, with: INTEROP=quick, shared: true}
      # The oldest broker that is tested: OldVersion in test/realkafka.
      - {name: interop-old-lanes, tier: full, with: &old-broker INTEROP=quick INTEROP_KAFKA=3.7.2}
  - name: interop-lane-logs ## part: topics, views, lanes and workers whose logs change, beside a plain consumer; real clients on such lanes (INTEROP=quick: four rows; ROWS=TestTable/./regrown; DAEMON: another binary)
    tools: *clients
    dir: test/interop
    run: |
      short='TestTable/shared_broker/^(retention|aborted_tail|open_transaction|recreated_topic)$'
      suite -parallel 4 -timeout 45m ./lanelogs -daemon "$DAEMON" -run "${ROWS:-${quick:+$short}}" $PART
    jobs:
      - {name: quick-lane-logs, tier: gate, with: INTEROP=quick, shared: true, tools: *kafka}
      - {tier: full, parts: [TestTable]}
      - {name: interop-old-logs, tier: full, with: ROWS=TestTable INTEROP_KAFKA=3.7.2, tools: *kafka}
  - name: interop-order ## part: five clients under each order of lanes, which changes while they run; topics without keys, and with chosen partitions (ROWS=TestRules/franz; DAEMON: another binary)
    tools: *clients
    dir: test/interop
    run: suite -parallel 3 -timeout 30m ./order -daemon "$DAEMON" -run "$ROWS"
    jobs: [{tier: full}]
  - name: interop-lane-producers ## part: producers of all libraries with the client id of a member with lanes, through three daemons, with forced retries (INTEROP=quick: the Go libraries, one round)
    tools: *clients
    dir: test/interop
    run: suite -timeout 30m ${quick:+-short} ./producers
    jobs: [{name: interop-producers, tier: full}]
  - name: interop-habits ## part: application habits on plain Kafka and on lanes; the quick start in a cluster (INTEROP=quick: a few rows; ROWS=regexp; DAEMON: another binary)
    tools: *clients
    dir: test/interop
    run: suite -parallel 12 -timeout 45m ${quick:+-short} ./habits -daemon "$DAEMON" -run "/($ROWS)" $PART
    jobs: [{name: quick-habits, tier: gate, with: INTEROP=quick, shared: true}, {tier: full, parts: [TestHabits]}]
  - name: interop-rollout ## part: groups move to the daemon and back by rolling deploys, also under kills (INTEROP=quick: a few rows on one broker; ROWS=regexp; DAEMON: another binary; TRACE: a directory for timelines)
    tools: *clients
    dir: test/interop
    run: suite -parallel 12 -timeout 60m ${quick:+-short} ./rollout -daemon "$DAEMON" -timelines "$TRACE" -rows "$ROWS" $PART
    jobs:
      - {name: quick-rollout, tier: gate, with: INTEROP=quick, shared: true}
      - tier: full
        parts: [TestKills, TestRollingDeploys|TestOverSASLSSL, TestOverMutualTLS, TestPauses|TestMishaps, TestCopies|TestWaysBack, TestWideGroups|TestRestoredBrokers|TestAStrayCommit, TestGuard, TestOdd|TestBroker|TestHidden, TestWithout, TestVisitors|TestNewPartitions]
      # Kafka 3 has another group coordinator, and no consumer protocol.
      - name: interop-rollout-3.9
        tier: full
        with: INTEROP=quick INTEROP_KAFKA=3.9.2 ROWS='^(return-(java-cooperative|librdkafka-eager|franz-eager-transactions|franz-cooperative-static)|steps-both-.*)'
  - name: interop-guard-member ## part: the guard member holds off newcomers of each protocol, across new leaders and moved coordinators; 1,000 groups
    tools: *kafka
    dir: test/interop
    run: suite -parallel 16 -timeout 30m ./guardmember
    jobs: [{tier: full}]
  - name: interop-migration ## part: 50 groups move from a real Apache Kafka to the daemon and back under load, watched by kafka-consumer-groups; then the ACLs for it
    tools: *kafka
    run: suite -timeout 30m -tags migration -run '^TestMigration' ./test/e2e
    jobs: [{tier: full}]
  - name: interop-stuck ## part: one bad record in six clients; its key is parked by hand and by the probe (INTEROP=quick: a few rows; ROWS=regexp; DAEMON: another binary; TRACE: a directory for timelines)
    tools: *clients
    dir: test/interop
    run: suite -parallel 20 -timeout 45m ${quick:+-short} ./stuck -skip TestPolicy -daemon "$DAEMON" -timelines "$TRACE" -rows "$ROWS" $PART
    jobs: [{name: quick-stuck, tier: gate, with: INTEROP=quick, shared: true}, {tier: full}]
  - name: interop-max-rate ## part: five clients with both group protocols keep to --max-rate, on a whole partition and on lanes
    tools: *clients
    dir: test/interop
    run: suite -parallel 9 -timeout 20m ./maxrate
    jobs: [{tier: full}]
  - name: interop-pause ## part: running groups of each client and protocol are paused, resumed and reset, whole and on lanes
    tools: *clients
    dir: test/interop
    run: suite -parallel 6 -timeout 30m ./pause
    jobs: [{tier: full}]
  - name: interop-behind ## part: the guide "My consumers are behind", with its commands as printed
    tools: *kafka
    docs: docs/guides/behind.md
    dir: test/interop
    run: suite -timeout 20m ./behind
    jobs: [{tier: full}]
  - name: interop-retry ## part: --retry-after and --then-skip-to with a bad record in five clients and both protocols (ROWS=regexp; TRACE: a directory for timelines)
    tools: *clients
    dir: test/interop
    run: suite -parallel 20 -timeout 20m ./stuck -run TestPolicy -timelines "$TRACE" -rows "$ROWS"
    jobs: [{tier: full}]
  - name: interop-lag ## part: lag in records and seconds against the truth, on a topic, a view, lanes and workers; compaction, a missing ACL, Kafka away, a cluster (INTEROP=quick: 100 skewed records)
    tools: *clients
    dir: test/interop
    run: suite -timeout 30m -skip TestAutoscaling ${quick:+-short -run TestLagOfEachKindOfGroup/skewed} ./lag
    jobs: [{name: quick-lag, tier: gate, with: INTEROP=quick, shared: true}, {tier: full}]
  - name: interop-autoscaling ## part: the ScaledObjects of deploy/keda take real consumers of one partition from 1 to 8 and back, with lanes and on a view
    tools: *clients
    dir: test/interop
    run: suite -timeout 30m -run TestAutoscaling ./lag
    jobs: [{tier: full}]
  - name: interop-streams ## part: unmodified Kafka Streams on a real Apache Kafka: views, state that comes back or moves, joins, speed, streams groups under kills, rollbacks (INTEROP=quick)
    tools: *kafka
    dir: test/interop
    run: |
      short='TestInstancesShareAView|TestAStoreWithOtherKeysIsRefused|TestStateMovesToAView/^count$|TestStreamsGroupUnderKills/brief'
      suite -timeout 60m ${quick:+-run "$short"} ./streams $PART
    jobs: [{tier: full, parts: [TestStreamsGroup, TestState|TestInstances, TestA, TestMany|TestChangelogs, TestRollback]}]
  - name: interop-scale ## part: Kafka Streams scales in place, beside the same application on plain Kafka: kills, refusals, the ways back (INTEROP=quick: two rows; ROWS=TestCount/running; BROKERS=1; DAEMON: another binary)
    tools: *kafka
    dir: test/interop
    run: |
      short='TestJudge|TestCount/running/^(streams|classic)$'
      : "${BROKERS:=${quick:+1}}"
      suite -parallel 3 -timeout 2h ./scale -daemon "$DAEMON" -brokers "${BROKERS:-3}" -run "${ROWS:-${quick:+$short}}" $PART
    jobs:
      - {name: quick-scale, tier: gate, with: INTEROP=quick, shared: true}
      - {tier: full, parts: [TestKills, TestFaults, TestCount|TestShop|TestSettings|TestQueries, TestEvidence, TestLife, TestRefused, TestUndo]}
  - name: interop-topologies ## part: generated Kafka Streams topologies get two scalings, a killed command, a second release and an undo, beside plain Kafka: SEEDS (60) from SEED (1) on (ROWS=streams or classic: one protocol; DAEMON: another binary)
    tools: *kafka
    dir: test/interop
    run: suite -parallel 4 -timeout 0 ./topologies -daemon "$DAEMON" -run "Seeds/$ROWS" -seed "$SEED" -seeds "${SEEDS:-60}" -shard "$SHARD"
    jobs: [{tier: full, shards: 6}]
  - name: interop-streams-apps ## part: six Kafka Streams applications with the shapes of real ones, one that v0.4.0 has scaled, and single operators are scaled beside plain Kafka (ROWS: go test's -run; DAEMON: another binary)
    tools: *kafka
    docs: docs/guides/streams.md
    dir: test/interop
    run: suite -parallel 4 -timeout 1h ./topologies -daemon "$DAEMON" -skip 'Seeds|TestForeignKeyJoins|TestSpring|TestApache' -run "$ROWS"
    jobs: [{tier: full}]
  - name: interop-streams-joins ## part: foreign-key joins are scaled twice while both tables change, with killed commands, beside plain Kafka (DAEMON: another binary)
    tools: *kafka
    dir: test/interop
    run: suite -parallel 3 -timeout 30m ./topologies -daemon "$DAEMON" -run TestForeignKeyJoins
    jobs: [{name: interop-joins, tier: full}]
  - name: interop-spring-streams ## part: two instances of Spring Cloud Stream with default settings are scaled, and rolled to a release with a new aggregation (DAEMON: another binary)
    tools: *kafka
    dir: test/interop
    run: suite -parallel 2 -timeout 30m ./topologies -daemon "$DAEMON" -run TestSpring
    jobs: [{name: interop-spring, tier: full}]
  - name: interop-streams-examples ## part: the seven applications of Apache Kafka's kafka-streams-examples, unmodified, are scaled and undone with exact results, or refused (ROWS=WordCount: some of them; DAEMON: another binary)
    tools: *kafka
    dir: test/interop
    run: suite -timeout 30m ./topologies -daemon "$DAEMON" -run "TestApacheExamples/$ROWS"
    jobs: [{name: interop-examples, tier: full}]
  - name: interop-exactly-once ## part: transactions of five client libraries on a real Apache Kafka, under KILLS (200) kills of clients, daemons and brokers (INTEROP=quick: one broker, few kills; ROWS=lanes: only some groups; TRANSACTIONS=1: that transaction version)
    tools: *clients
    dir: test/interop
    run: |
      size=${quick:+-short}
      suite -timeout 2h ./exactlyonce ${size:--kills ${KILLS:-200}} -rows "$ROWS" -transaction-version "${TRANSACTIONS:-auto}" -skip TestUpgrade
    jobs:
      - {name: quick-exactly-once, tier: gate, with: INTEROP=quick, shared: true}
      - {name: interop-txn-topic, tier: full, with: KILLS=80 ROWS=on-topic}
      - {name: interop-txn-level1, tier: full, with: KILLS=80 ROWS=on-topic TRANSACTIONS=1}
      - {name: interop-txn-view, tier: full, with: KILLS=60 ROWS=on-view}
      - {name: interop-txn-lanes, tier: full, with: KILLS=60 ROWS=on-lanes}
      - {name: interop-old-txn, tier: full, with: *old-broker}
  - name: interop-txn-upgrade ## part: running transactional applications of five client libraries follow an upgrade from v0.5.0 to transaction version 2
    tools: *clients
    dir: test/interop
    run: suite -timeout 30m ./exactlyonce -run TestUpgrade
    jobs: [{tier: full}]
  - name: interop-franz ## part: franz-go's own transactional tests on a real Apache Kafka and through the daemon (RECORDS=500000)
    tools: *kafka
    dir: test/interop
    run: suite -timeout 30m ./franz ${RECORDS:+-records "$RECORDS"}
    jobs: [{tier: full}]
  - name: interop-views ## part: clients on views of a real Apache Kafka: truncation, retention, lag, markers, limits of a fetch, quotas, sessions, codecs (INTEROP=quick: four tests)
    tools: *clients
    dir: test/interop
    run: |
      short='TestDeletedRecordsAreNotServed|TestRetentionPassesSilentPartitions/restart|TestRenamedKcatEnds|TestQuotaHoldsOnAView'
      suite -parallel 4 -timeout 30m ${quick:+-run "$short"} ./views
    jobs:
      - {name: quick-views, tier: gate, with: INTEROP=quick, shared: true}
      - {tier: full}
      - {name: interop-old-views, tier: full, with: *old-broker}
  - name: interop-twin ## part: a view and a real topic of its size must agree, on three brokers and three daemons: SEED (1), DISRUPTIONS (24 elections, restarts, compactions; ten minutes), DAEMON (another binary)
    tools: *kafka
    run: suite -timeout 0 -run TestKafka ./test/twin -seed "$SEED" -disruptions "${DISRUPTIONS:-24}" -daemon "$DAEMON"
    jobs: [{tier: full}]
  - name: interop-worker ## part: exactly-once workers in Go and Python on a real Apache Kafka, cut off and killed (INTEROP=quick: two scenarios); filtered fetch
    tools: *clients
    run: |
      COORDINATORD_KAFKA=1 suite -parallel 6 -run "TestExactlyOnceOnKafka${quick:+/(joins|Python)}" ./worker
      COORDINATORD_KAFKA=1 suite -parallel 6 -run TestFilteredFetchOnKafka ./worker
      [[ $quick ]] || make --no-print-directory interop-worker-releases
    jobs: [{tier: full}]
  - name: interop-worker-releases ## part: workers of the last release against this daemon, and these workers against its daemon (part of a full SUITE=worker)
    run: COORDINATORD_KAFKA=1 suite -run TestOldAndNewReleases ./worker
  - name: interop-acl ## part: each kind of user has the same rights on groups at Kafka and through the daemons (INTEROP=quick: fewer requests)
    tools: *clients
    dir: test/interop
    run: go test -vet=off -count=1 ${quick:+-short} ./acl
    jobs: [{name: quick-acl, tier: gate, with: INTEROP=quick, tools: *kafka}, {tier: full}]
  - name: interop-tokens ## part: clients with only a certificate, before a Kafka with ACLs
    tools: *clients
    dir: test/interop
    run: suite ./tokens
    jobs: [{tier: full}]
  - name: interop-share ## part: share groups and their tools through three daemons beside three real brokers; one of each is killed
    tools: *kafka
    dir: test/interop
    run: suite -timeout 30m ./share
    jobs: [{tier: full}]
  - name: interop-one-port ## part: three clients on lanes through one TLS port, behind HAProxy with the PROXY protocol, with broker ids 4 and 100
    tools: *clients
    dir: test/interop
    run: deploy/with-tools haproxy go test -vet=off -count=1 -v -timeout 30m ./oneport
    jobs: [{tier: full}]
  - name: interop-tenants ## part: a client that leaks connections, beside a broker with a limit for each address
    tools: *clients
    dir: test/interop
    run: suite ./tenants
    jobs: [{tier: full}]
  - name: interop-go ## part: the tests of the main module that take a real Kafka in place of the fake one
    tools: *kafka
    run: |
      COORDINATORD_KAFKA=1 suite ./test/realkafka
      COORDINATORD_KAFKA=1 suite -run TestCompaction ./worker
      COORDINATORD_KAFKA=1 suite -run 'TestAGroupMovesUnderLoad|TestATopicGrowsUnderItsView|TestAStrayTopic' ./test/e2e
    jobs: [{tier: full}]
  - name: interop-flights ## part: 336,776 real flights: three groups of three clients, two kills; then key ranges beside plain consumers, two kills
    tools: *clients
    dir: test/interop
    run: go run ./cmd/flights
    jobs: [{tier: full}]
  - name: interop-engines ## part: Flink, Spark, Connect, Spring Kafka, Quix Streams and MirrorMaker 2 on views and lanes of a real Apache Kafka, in one table (ROWS=regexp: some rows, such as flink/growth)
    tools: *clients
    dir: test/interop
    run: suite -parallel 4 -timeout 1h ./engines -rows "$ROWS" -shard "$SHARD"
    jobs: [{tier: full, shards: 3}]
  - name: soak ## faults: all features at once on three real brokers, with random steps and faults (SEED=1, MINUTES=20; CONTROL=1: on plain Kafka; FAULTS=regexp; DAEMON: another binary)
    tools: *clients
    dir: test/interop
    run: |
      : "${MINUTES:=20}"
      suite -timeout $((MINUTES + 30))m ./soak -seed "$SEED" -minutes "$MINUTES" -faults "$FAULTS" -daemon "$DAEMON" ${CONTROL:+-control}
    jobs: [{tier: full, with: MINUTES=5}]
  - name: rolling ## kafka: upgrade three daemons one after another from v0.5.0 (FROM: another commit), under load, convert their logs, and take up TLS: no rebalance, and no more complaints than when Kafka itself is restarted
    tools: *clients
    dir: test/interop
    run: go test -count=1 -timeout 20m ./cmd/rolling && go run ./cmd/rolling ${FROM:+-from "$FROM"}
    jobs: [{tier: full}]
  - name: demo-streams ## demos: a running Kafka Streams application goes from 1 task to 8 on one partition of a real Apache Kafka; about a minute
    tools: *kafka
    dir: test/interop
    run: make --no-print-directory -C "$root" build-notice && exec go run ./cmd/streams
    jobs: [{tier: full}]
  - name: page ## kafka: the web page in headless Chromium, against what make cluster starts; screenshots in bin/screenshots (PAGE=quick: against dev)
    tools: [chromium, node, npm, java, mvn]
    run: |
      make --no-print-directory build page-types
      [[ $PAGE == quick ]] || go build -o bin/cluster ./test/lab/cmd/cluster
      go build -C test/interop -o "$root/bin/page-client" ./page/client
      cd test/interop/page && node --test-reporter=spec page.test.js
    jobs: [{name: page-dev, tier: full, with: PAGE=quick, tools: [chromium, node, npm]}, {tier: full}]

  # Speed. Only counts are in a job.
  - name: bench ## kafka: the daemon beside a real Kafka, in one table (ROWS=commits: one part of it; it exits by its own rows; TRACE=DIR keeps logs and timelines; ACLS=1: the broker has an authorizer; SEED draws the rows of lane-random)
    run: go run ./test/bench -out bench.txt -seed "$SEED" ${ACLS:+-acls} ${ROWS:+-only "^($ROWS)\$"} ${TRACE:+-trace "$TRACE"}
  - name: bench-conditions ## kafka: views at scale, judged by counts: bytes read from Kafka, connections to the broker, peak memory (a short form of make bench ROWS=views)
    tools: *kafka
    run: go run ./test/bench -shrink 4 -only '^view-conditions$'
    jobs: [{tier: full}]
  - name: bench-go ## everyday: Go benchmarks; compare two runs with benchstat
    run: |
      go test -run '^$' -bench . -benchmem -count 6 ./keyrange ./assignment ./internal/group/... ./protocol ./wire ./wire/krframe ./internal/gateway ./raftstore \
        ./internal/coordinator ./internal/kafka ./internal/fetch/split ./internal/cluster/relay | tee bench-go.txt
      tool benchstat bench-go.txt

  # Deployment and release.
  - name: deploy-check ## release: check Dockerfile, docker-compose.yml and deploy/, and run their commands without an engine (needs java, mvn, systemd-analyze)
    tools: [java, mvn, systemd-analyze]
    docs: docs/guides/lag.md
    dir: test/interop/deploy
    run: |
      go test -vet=off -count=1 .
      go test -vet=off -count=1 -short ./install
    jobs: [{tier: full}]
  - name: chart-check ## release: the Helm chart in a real Kubernetes control plane; the dashboard and the alerts in a real Prometheus
    docs: docs/guides/install.md
    dir: test/interop/deploy
    run: ./with-tools chart go test -vet=off -count=1 -v ./chart
    jobs: [{tier: full}]
  - name: release ## release: reproducible archives, Debian packages, SBOMs and checksums in dist/ (VERSION=v1.2.3, PLATFORMS=linux/amd64)
    run: CGO_ENABLED=0 go run -trimpath ./deploy/release -version "${VERSION-$(sh deploy/release/version.sh)}" -platforms "$PLATFORMS"
    # A first build for all four platforms can take a whole job, so this one leaves half of them in Go's cache.
    jobs: [{name: release-darwin, tier: full, with: 'PLATFORMS=darwin/amd64,darwin/arm64'}]
  - name: release-check ## release: two releases have the same bytes; the .deb in a bare Debian root; go install (as root; PLATFORMS=linux/amd64, COLD=1)
    tools: [root, systemd-analyze]
    docs: docs/guides/worker.md
    dir: test/interop/deploy
    run: ./with-tools release go test -vet=off -count=1 -v -timeout 60m ./install -platforms "$PLATFORMS" ${COLD:+-cold}
    jobs: [{tier: full}]
  - name: vuln ## release: known vulnerabilities in what is called (asks the Go vulnerability database)
    run: tool govulncheck ./...
