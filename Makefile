.DEFAULT_GOAL := help
SHELL := /bin/bash
GO ?= go
TOOL = $(GO) tool -modfile=internal/tools/go.mod
VERSION = $(shell sh deploy/release/version.sh)
FUZZTIME ?= 30s
INTEROP ?= full
KAFKA = real
KILLS ?= 100
KILLS_WAL ?= 20
TARGET ?= 2s
SEED ?= 1
MINUTES ?= 20
STEPS ?= 1000000
OPERATIONS ?= 100000
DISRUPTIONS ?= 24
PLANTS = lost_release resurrected_lease raise_without_lease dropped_step start_above_frontier merge_higher coarse_later_grant \
	release_after_return delayed_omission older_marker plain_undone staged_lost deposed_marker end_txn_trusted end_txn_unheld start_ignored
LANE_PLANTS = child_before_parent merge_above_lowest number_reused late_lane_commit fall_back_past_commit backlog_ignored
PROBE_PLANTS = no_witness trial_leaks
PARK_PLANTS = merge_passes_park park_forgotten parked_in_interim parked_loss_unseen skips_backlog
POSITION_PLANTS = reset_passes_park fold_below_start
STREAMS_PLANTS = cold_move endless_warmup former_owner_commit lost_assignment orphans_unlisted stale_status task_in_process_twice unrevoked_task
HOME_PLANTS = offsets_uncopied return_in_transaction return_unrevoked return_unwritten start_before_guard start_unpinned stranger_ignored takeover_unrevoked
FENCE_PLANTS = blind_serves draining_serves position_unchecked purge_uncapped witness_ignored
TWIN_PLANTS = stale_epoch stale_end forgotten_stretch renumbered
# $(call each-plant,FAULTS,COMMAND) runs a program with the tag plant once for each fault. It is linked only once.
each-plant = set -euo pipefail; for plant in $(1); do echo "== $$plant"; export PLANTED_FAULT=$$plant; $(2); done

# Under three minutes: tasks and counts of an application on a view, one that goes over with its state, and a streams group under kills.
STREAMS_QUICK = TestInstancesShareAView|TestAStoreWithOtherKeysIsRefused|TestStateMovesToAView/^count$$|TestStreamsGroupUnderKills/brief
# About a minute: deleted records, retention across a restart, the marker of a renamed client, and a quota.
VIEWS_QUICK = TestDeletedRecordsAreNotServed|TestRetentionPassesSilentPartitions/restart|TestRenamedKcatEnds|TestQuotaHoldsOnAView
# About a minute: four rows of the table, side by side.
LOGS_QUICK = TestTable/shared_broker/^(retention|aborted_tail|open_transaction|recreated_topic)$$
# Under a minute: a running application of each protocol.
SCALE_QUICK = TestJudge|TestCount/running/^(streams|classic)$$

.PHONY: help
help: ## everyday: show this list
	@for section in 'everyday/Everyday' 'demos/Demos' 'kafka/Beside a real Kafka' 'faults/Faults' 'release/Release'; do \
		echo "$${section#*/}"; \
		awk -F":.*## $${section%/*}: " '/^[a-z-]+:/ && NF == 2 {printf "  %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST); \
	done

# make interop SUITE=NAME runs the target interop-NAME; make sim and make selftest take KIND likewise. Only the command line sets them.
SUITE =
KIND =
# $(call parts,TARGET) prints the names and descriptions of a target's parts.
parts = awk -F': .. part: ' 'NF == 2 && sub(/^$(1)-/, "", $$1) {printf "  %-16s %s\n", $$1, $$2}' Makefile | sort
# $(call part,TARGET,VARIABLE) is the part that the variable names, else a target that lists the parts, and fails unless the name is "list".
part = $(if $(filter-out $(shell $(call parts,$(1)) | cut -d' ' -f3),$($(2))),unknown-part-of-$(1),$(addprefix $(1)-,$($(2))))

unknown-part-of-%:
	@echo "make $*: $(if $(filter interop,$*),SUITE,KIND) must be one of"; $(call parts,$*); test '$(SUITE)$(KIND)' = list

# Packages of one goroutine, tests included (internal/test/arch checks it): there is no race to detect, and without the detector they
# take a fifth of the time.
SERIAL = ./assignment ./group ./group/consumer ./group/image ./group/internal/kind ./group/internal/stuck ./group/internal/lanes ./group/internal/secure ./group/internal/layout ./group/internal/loads ./group/ranges ./group/streams ./internal/codec ./internal/codec/consumerproto ./internal/streams/tasks ./internal/streams/topology ./internal/test/groupsim ./internal/auth/acl ./internal/balance ./internal/home ./internal/lane ./internal/lane/probe ./internal/streams/fence ./internal/streams/scale ./internal/fetch ./internal/fetch/split ./internal/fetch/summary ./internal/view ./internal/cluster/nodes ./internal/dev/oracle ./internal/test/sim ./keyrange ./protocol ./wire/krframe ./worker/internal/scheduler
# These tests check a daemon that is built without the race detector, or read source files. The detector would only slow them down.
BLACK_BOX = ./internal/test/abuse ./internal/test/arch ./internal/test/crash ./internal/test/linear
TEST = $(GO) test -vet=off -shuffle=on -tags invariants -parallel 6 -timeout 20m
# Programs with the race detector would wait a second before they exit, and there are hundreds.
export GORACE ?= atexit_sleep_ms=0
# Property tests play the same cases on every run. RAPID_SEED=0 draws new ones, RAPID_CHECKS=10000 more of them.
export RAPID_SEED ?= 1

# The compiler is silent, and a first build takes minutes.
.PHONY: build-notice
build-notice:
	@n=$$($(GO) list -deps -f '{{if .Stale}}x{{end}}' ./cmd/coordinatord | grep -c x); \
	[ "$$n" -lt 20 ] || echo "compiling $$n packages: this can take a few minutes; later builds take seconds" >&2

.PHONY: build
build: build-notice ## everyday: build bin/coordinatord
	$(GO) build -ldflags '-X main.release=$(VERSION)' -o bin/coordinatord ./cmd/coordinatord

.PHONY: run
run: build ## everyday: build, then run one daemon with an in-process fake Kafka that has the topics orders and jobs
	@exec bin/coordinatord dev --topics orders:6,jobs:1

.PHONY: demo
demo: build ## demos: key ranges at work, in one process and under 90 seconds
	@exec bin/coordinatord demo

.PHONY: demo-lanes
demo-lanes: build ## demos: plain consumers of one partition go from 1 to 8 and back, in one process and under 90 seconds
	@exec bin/coordinatord demo --lanes

.PHONY: demo-streams
demo-streams: build-notice ## demos: a running Kafka Streams application goes from 1 task to 8 on one partition of a real Apache Kafka; about a minute
	@cd interop && exec $(GO) run ./cmd/streams

.PHONY: cluster
cluster: build-notice ## demos: three daemons beside a real Apache Kafka of three brokers, as local processes, until Ctrl-C (KAFKA=fake: needs only Go)
	@exec $(GO) run ./internal/test/lab/cmd/cluster --kafka $(KAFKA)

# make test leaves to make test-long the packages of LONG, but for SMOKE_TESTS, and the tests that long-tests.txt names.
LONG = $(filter-out ./internal/test/arch,$(filter ./internal/test/%,$(PACKAGES))) ./internal/dev/demo
SMOKE_TESTS = ^(TestDevSaysWhatToTypeNext|TestServeLifecycle|TestReferencePages|TestThreeDaemonsElectALeader)$$
LONG_TESTS = ^($(shell awk '/^\./ {print $$2}' internal/test/long-tests.txt | paste -sd'|' -))$$
WITH_LONG_TESTS = $(sort $(shell awk '/^\./ {print $$1}' internal/test/long-tests.txt))
PACKAGES = $(patsubst github.com/coordinatord/coordinatord/%,./%,$(shell $(GO) list -e -find ./...))
plain = $(filter $(BLACK_BOX) $(SERIAL),$(1))
race = -race $(filter-out $(BLACK_BOX) $(SERIAL),$(1))

.PHONY: test test-long
test: ## everyday: the quick tests; they need nothing but Go, a C compiler and the module proxy
	@$(MAKE) --no-print-directory -j2 -k quick-race quick-plain quick-smoke
test-long: ## everyday: the other tests that need no more: daemons as processes, long random walks
	@$(MAKE) --no-print-directory -j2 -k long-packages-race long-packages-plain long-tests-race long-tests-plain

# Side by side, since the tests of processes mostly wait.
.PHONY: quick-race quick-plain quick-smoke long-packages-race long-packages-plain long-tests-race long-tests-plain
quick-race quick-plain: quick-%:
	@$(TEST) -skip '$(LONG_TESTS)' $(call $*,$(filter-out $(LONG),$(PACKAGES)))
quick-smoke:
	@$(TEST) -run '$(SMOKE_TESTS)' -race ./internal/test/e2e
long-packages-race long-packages-plain: long-packages-%:
	@$(TEST) -skip '$(SMOKE_TESTS)' $(call $*,$(LONG))
long-tests-race long-tests-plain: long-tests-%:
	@$(TEST) -run '$(LONG_TESTS)' $(call $*,$(WITH_LONG_TESTS))

.PHONY: test-stalls
STALLED = test test-long
test-stalls: ## faults: make test test-long (STALLED: other targets), while their processes are stopped for 1.2 s of every 3 s
	internal/test/stalls.sh $(MAKE) -k $(STALLED)

.PHONY: interop all-suites
interop: $(if $(SUITE),$(call part,interop,SUITE),all-suites) ## kafka: real clients on a real Apache Kafka (INTEROP=quick: a short form; SUITE=lanes: one suite; SUITE=list names them)
all-suites: bin/jobs
	@exec bin/jobs -again -jobs 'harnesses|quick-differential|$(if $(filter quick,$(INTEROP)),quick,interop)-.*'

.PHONY: interop-harnesses
interop-harnesses: ## part: the unit tests of the harnesses and of the Python example; they need no Kafka
	cd interop && $(GO) test -vet=off ./suite ./differential ./shard
	python3 -m unittest discover -q -s examples/python

.PHONY: interop-matrix
interop-matrix: ## part: every client in every scenario, on Kafka and through the daemon; Kafka's tools (INTEROP=quick: one scenario each; SHARD=1/8: an eighth)
	cd interop && INTEROP=$(INTEROP) $(GO) run ./cmd/interop --shard '$(SHARD)'

.PHONY: interop-differential interop-follower interop-deviations
interop-differential: ## part: the same raw requests get the same responses from Kafka and from the daemon
	cd interop && $(GO) run ./differential/cmd/differential --target daemon
interop-follower: ## part: the differential test through a daemon that does not lead
	cd interop && $(GO) run ./differential/cmd/differential --target follower
interop-deviations: ## part: the differential test finds planted deviations
	cd interop && $(GO) run ./differential/cmd/differential selftest

.PHONY: interop-acl interop-tokens
interop-acl: ## part: each kind of user has the same rights on groups at Kafka and through the daemons (INTEROP=quick: fewer requests)
	cd interop && $(GO) test -vet=off -count=1 $(if $(filter quick,$(INTEROP)),-short) ./acl
interop-tokens: ## part: clients with only a certificate, before a Kafka with ACLs
	cd interop && $(GO) test -vet=off -count=1 ./tokens

.PHONY: interop-go
interop-go: ## part: the tests of the main module that take a real Kafka in place of the fake one
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 ./internal/test/realkafka
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 -run TestCompaction ./worker
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 -run 'TestAGroupMovesUnderLoad|TestATopicGrowsUnderItsView|TestAStrayTopic' -v ./internal/test/e2e

.PHONY: interop-lanes
interop-lanes: ## part: every plain client on lanes, from 1 to 8 members and back; ACLs, joined topics, the way back to Kafka (part of SUITE=matrix; INTEROP=quick: one row for each library)
	cd interop && INTEROP=$(INTEROP) $(GO) run ./cmd/interop --scenarios lanes --brokers 1 --tools=false

.PHONY: interop-worker
interop-worker: ## part: exactly-once workers in Go and Python on a real Apache Kafka, cut off and killed (INTEROP=quick: two scenarios); filtered fetch
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 -parallel 6 -run 'TestExactlyOnceOnKafka$(if $(filter quick,$(INTEROP)),/(joins|Python))' ./worker
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 -parallel 6 -run 'TestFilteredFetchOnKafka' ./worker
	$(if $(filter quick,$(INTEROP)),,$(MAKE) interop-worker-releases)

.PHONY: interop-worker-releases
interop-worker-releases: ## part: workers of the last release against this daemon, and these workers against its daemon (part of a full SUITE=worker)
	COORDINATORD_KAFKA=1 $(GO) test -vet=off -count=1 -v -run TestOldAndNewReleases ./worker

.PHONY: interop-exactly-once
interop-exactly-once: KILLS = 200
interop-exactly-once: TRANSACTIONS = auto
interop-exactly-once: ## part: transactions of five client libraries on a real Apache Kafka, under KILLS (200) kills of clients, daemons and brokers (INTEROP=quick: one broker, few kills; ROWS=lanes: only some groups; TRANSACTIONS=1: that transaction version)
	cd interop/exactlyonce && $(GO) test -vet=off -count=1 -v -timeout 2h $(if $(filter quick,$(INTEROP)),-short,-kills $(KILLS)) -rows '$(ROWS)' -transaction-version $(TRANSACTIONS) -skip TestUpgrade

.PHONY: interop-txn-upgrade
interop-txn-upgrade: ## part: running transactional applications of five client libraries follow an upgrade from v0.5.0 to transaction version 2
	cd interop/exactlyonce && $(GO) test -vet=off -count=1 -v -timeout 30m -run TestUpgrade

.PHONY: interop-franz
interop-franz: ## part: franz-go's own transactional tests on a real Apache Kafka and through the daemon (RECORDS=500000)
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 30m ./franz $(if $(RECORDS),-records $(RECORDS))

.PHONY: interop-share
interop-share: ## part: share groups and their tools through three daemons beside three real brokers; one of each is killed
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 30m ./share

.PHONY: interop-tenants
interop-tenants: ## part: a client that leaks connections, beside a broker with a limit for each address (part of a full make interop)
	cd interop && $(GO) test -vet=off -count=1 -v ./tenants

.PHONY: interop-one-port
interop-one-port: ## part: three clients on lanes through one TLS port, behind HAProxy with the PROXY protocol, with broker ids 4 and 100 (part of a full make interop)
	cd interop && deploy/with-tools haproxy $(GO) test -vet=off -count=1 -v -timeout 30m ./oneport

.PHONY: interop-lane-logs
interop-lane-logs: ## part: topics, views, lanes and workers whose logs change, beside a plain consumer; real clients on such lanes (INTEROP=quick: four rows; ROWS=TestTable/./regrown; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 4 -timeout 45m ./lanelogs -daemon '$(abspath $(DAEMON))' \
		-run '$(or $(ROWS),$(if $(filter quick,$(INTEROP)),$(LOGS_QUICK)))' $$PART

.PHONY: interop-habits
interop-habits: ## part: application habits on plain Kafka and on lanes; the quick start in a cluster (INTEROP=quick: a few rows; ROWS=regexp; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 12 -timeout 45m $(if $(filter quick,$(INTEROP)),-short) ./habits \
		-daemon '$(abspath $(DAEMON))' -run '/($(ROWS))' $$PART

.PHONY: interop-guard-member
interop-guard-member: ## part: the guard member holds off newcomers of each protocol, across new leaders and moved coordinators; 1,000 groups
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 16 -timeout 30m ./guardmember

.PHONY: interop-rollout
interop-rollout: ## part: groups move to the daemon and back by rolling deploys, also under kills (INTEROP=quick: a few rows on one broker; ROWS=regexp; DAEMON: another binary; TRACE: a directory for timelines)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 12 -timeout 60m $(if $(filter quick,$(INTEROP)),-short) ./rollout \
		-daemon '$(abspath $(DAEMON))' -timelines '$(abspath $(TRACE))' -rows '$(ROWS)' $$PART

.PHONY: interop-stuck
interop-stuck: ## part: one bad record in six clients; its key is parked by hand and by the probe (INTEROP=quick: a few rows; ROWS=regexp; DAEMON: another binary; TRACE: a directory for timelines)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 20 -timeout 45m $(if $(filter quick,$(INTEROP)),-short) ./stuck \
		-daemon '$(abspath $(DAEMON))' -timelines '$(abspath $(TRACE))' -rows '$(ROWS)' $$PART

.PHONY: interop-lag
interop-lag: ## part: lag in records and seconds against the truth, on a topic, a view, lanes and workers; compaction, a missing ACL, Kafka away, a cluster (INTEROP=quick: 100 skewed records)
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 30m $(if $(filter quick,$(INTEROP)),-short -run TestLagOfEachKindOfGroup/skewed,-skip TestAutoscaling) ./lag

.PHONY: interop-autoscaling
interop-autoscaling: ## part: the ScaledObjects of deploy/keda take real consumers of one partition from 1 to 8 and back, with lanes and on a view
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 30m -run TestAutoscaling ./lag

.PHONY: interop-lane-producers
interop-lane-producers: ## part: producers of all libraries with the client id of a member with lanes, through three daemons, with forced retries; lanes wait for an upgrade (INTEROP=quick: the Go libraries, one round)
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 30m $(if $(filter quick,$(INTEROP)),-short) ./producers

.PHONY: interop-streams
interop-streams: ## part: unmodified Kafka Streams on a real Apache Kafka: views, state that comes back or moves, joins, speed, streams groups under kills (INTEROP=quick)
	cd interop && $(GO) test -vet=off -count=1 -v -timeout 60m $(if $(filter quick,$(INTEROP)),-run '$(STREAMS_QUICK)') ./streams $$PART

.PHONY: interop-scale
interop-scale: ## part: Kafka Streams scales in place, beside the same application on plain Kafka: kills, refusals, the ways back (INTEROP=quick: two rows; ROWS=TestCount/running; BROKERS=1; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 3 -timeout 2h ./scale -daemon '$(abspath $(DAEMON))' \
		-brokers $(or $(BROKERS),$(if $(filter quick,$(INTEROP)),1,3)) -run '$(or $(ROWS),$(if $(filter quick,$(INTEROP)),$(SCALE_QUICK)))' $$PART

.PHONY: interop-topologies interop-streams-apps interop-streams-joins interop-spring-streams
interop-topologies: ## part: generated Kafka Streams topologies get two scalings, a killed command and a second release, beside plain Kafka: SEEDS (60) from SEED (1) on (ROWS=streams or classic: one protocol; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 4 -timeout 0 ./topologies -daemon '$(abspath $(DAEMON))' -run 'Seeds/$(ROWS)' -seed $(SEED) -seeds $(or $(SEEDS),60) -shard '$(SHARD)'
interop-streams-apps: ## part: six Kafka Streams applications with the shapes of real ones, one that v0.4.0 has scaled, and single operators are scaled beside plain Kafka (ROWS: go test's -run; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 4 -timeout 1h ./topologies -daemon '$(abspath $(DAEMON))' -skip 'Seeds|TestForeignKeyJoins|TestSpring' -run '$(ROWS)'
interop-streams-joins: ## part: foreign-key joins are scaled twice while both tables change, with killed commands, beside plain Kafka (DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 3 -timeout 30m ./topologies -daemon '$(abspath $(DAEMON))' -run TestForeignKeyJoins
interop-spring-streams: ## part: two instances of Spring Cloud Stream with default settings are scaled, and rolled to a release with a new aggregation (DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 2 -timeout 30m ./topologies -daemon '$(abspath $(DAEMON))' -run TestSpring

.PHONY: interop-views
interop-views: ## part: clients on views of a real Apache Kafka: truncation, retention, lag, markers, limits of a fetch, quotas, sessions, codecs (INTEROP=quick: four tests)
	cd interop && $(GO) test -vet=off -count=1 -v -parallel 4 -timeout 30m $(if $(filter quick,$(INTEROP)),-run '$(VIEWS_QUICK)') ./views

.PHONY: interop-engines
interop-engines: ## part: Flink, Spark, Connect, Spring Kafka, Quix Streams and MirrorMaker 2 on views and lanes of a real Apache Kafka, in one table (ROWS=regexp: some rows, such as flink/growth)
	cd interop/engines && $(GO) test -vet=off -count=1 -v -parallel 4 -timeout 1h -rows '$(ROWS)' -shard '$(SHARD)'

.PHONY: release
release: ## release: reproducible archives, Debian packages, SBOMs and checksums in dist/ (VERSION=v1.2.3, PLATFORMS=linux/amd64)
	@CGO_ENABLED=0 $(GO) run -trimpath ./deploy/release -version '$(VERSION)' -platforms '$(PLATFORMS)'

.PHONY: release-check
release-check: ## release: two releases have the same bytes; the .deb in a bare Debian root; go install (as root; PLATFORMS=linux/amd64, COLD=1)
	cd interop/deploy && ./with-tools release $(GO) test -vet=off -count=1 -v -timeout 60m ./install -platforms '$(PLATFORMS)' $(if $(COLD),-cold)

.PHONY: chart-check
chart-check: ## release: the Helm chart in a real Kubernetes control plane; the dashboard and the alerts in a real Prometheus
	cd interop/deploy && ./with-tools chart $(GO) test -vet=off -count=1 -v ./chart

.PHONY: deploy-check deploy
deploy: deploy-check
deploy-check: ## release: check Dockerfile, docker-compose.yml and deploy/, and run their commands without an engine (needs java, mvn, systemd-analyze)
	cd interop/deploy && $(GO) test -vet=off -count=1 .
	cd interop/deploy && $(GO) test -vet=off -count=1 -short ./install

.PHONY: page
page: build page-types ## kafka: the web page in headless Chromium, against what make cluster starts; screenshots in bin/screenshots (PAGE=quick: against dev)
	$(if $(filter quick,$(PAGE)),,$(GO) build -o bin/cluster ./internal/test/lab/cmd/cluster)
	cd interop && $(GO) build -o ../bin/page-client ./page/client
	cd interop/page && PAGE=$(PAGE) node --test-reporter=spec page.test.js

.PHONY: interop-flights
interop-flights: ## part: 336,776 real flights: three groups of three clients, two kills; then key ranges beside plain consumers, two kills
	cd interop && $(GO) run ./cmd/flights

.PHONY: bench
bench: ## kafka: the daemon beside a real Kafka, in one table (ROWS=commits: one part of it; it exits by its own rows; TRACE=DIR keeps logs and timelines; ACLS=1: the broker has an authorizer)
	$(GO) run ./internal/test/bench -out bench.txt $(if $(ACLS),-acls) $(if $(ROWS),-only '^($(ROWS))$$') $(if $(TRACE),-trace '$(TRACE)')

.PHONY: bench-conditions
bench-conditions: ## kafka: views at scale, judged by counts: bytes read from Kafka, connections to the broker, peak memory (a short form of make bench ROWS=views)
	$(GO) run ./internal/test/bench -shrink 4 -only '^view-conditions$$'

.PHONY: bench-go
bench-go: ## everyday: Go benchmarks; compare two runs with benchstat
	$(GO) test -run '^$$' -bench . -benchmem -count 6 ./keyrange ./assignment ./group/... ./protocol ./wire ./wire/krframe ./gateway ./raftstore ./internal/coordinator ./internal/kafka ./internal/fetch/split ./internal/cluster/relay | tee bench-go.txt
	$(TOOL) benchstat bench-go.txt

.PHONY: crash
crash: ## faults: kill -9 under commit load, KILLS (100) times, and KILLS_WAL (20) with each older log store: nothing acknowledged is lost
	$(GO) test -vet=off -count=1 -v -timeout 30m -run TestAcknowledgedCommitsSurviveKill9 ./internal/test/crash -kills $(KILLS)
	$(GO) test -vet=off -count=1 -v -timeout 30m -run TestAcknowledgedCommitsSurviveKill9 ./internal/test/crash -kills $(KILLS_WAL) -raft-log-store wal
	$(GO) test -vet=off -count=1 -v -timeout 30m -run TestAcknowledgedCommitsSurviveKill9 ./internal/test/crash -kills $(KILLS_WAL) -raft-log-store bbolt

.PHONY: faults
faults: ## faults: every fault of internal/test/lab (FAULTS=regexp: some) under steady and under pipelined commits: nothing acknowledged is lost
	$(GO) test -vet=off -count=1 -v -timeout 30m -parallel 1 -run TestFaults ./internal/test/crash -faults "$(or $(FAULTS),.)"

.PHONY: chaos
chaos: ## faults: three daemons under load, the leader killed with -9 KILLS (100) times, now and then all: nothing lost, and soon again (TARGET=2s; 0: whenever; FAULTS=regexp: other faults)
	cd interop && $(GO) run ./cmd/chaos -kills $(KILLS) -target $(TARGET) $(if $(FAULTS),-faults "$(FAULTS)")

.PHONY: soak
soak: ## faults: all features at once on three real brokers, with random steps and faults (SEED=1, MINUTES=20; CONTROL=1: on plain Kafka; FAULTS=regexp; DAEMON: another binary)
	cd interop && $(GO) test -vet=off -count=1 -v -timeout $$(($(MINUTES) + 30))m ./soak -seed $(SEED) -minutes $(MINUTES) -faults '$(FAULTS)' \
		-daemon '$(abspath $(DAEMON))' $(if $(CONTROL),-control)

.PHONY: cuts
cuts: TARGET = 15s
cuts: ## faults: as root: CUTS (30) network cuts between three daemons, real brokers and clients, in namespaces of its own (ROWS=regexp: some rows, each once; TARGET=15s; 0: before the heal)
	cd interop && $(GO) test -vet=off ./cuts
	cd interop && $(GO) run ./cmd/cuts -cuts $(or $(CUTS),$(if $(ROWS),0,30)) -rows '$(ROWS)' -target $(TARGET)

.PHONY: rolling
rolling: ## kafka: upgrade three daemons one after another from v0.5.0 (FROM: another commit), under load, convert their logs, and take up TLS: no rebalance, and no more complaints than when Kafka itself is restarted
	cd interop && $(GO) run ./cmd/rolling $(if $(FROM),-from $(FROM))

.PHONY: interop-migration
interop-migration: ## part: 50 groups move from a real Apache Kafka to the daemon and back under load, watched by kafka-consumer-groups; then the ACLs for it
	$(GO) test -vet=off -count=1 -v -timeout 30m -tags migration -run '^TestMigration' ./internal/test/e2e

.PHONY: linearizability
linearizability: ## faults: what clients commit and fetch while daemons are killed, stopped, cut off and given bad disks has an order; planted faults have none
	$(GO) test -vet=off -count=1 -v -timeout 30m -tags planted ./internal/test/linear -faults "$(or $(FAULTS),.)"

.PHONY: durability
durability: ## faults: count the syncs of a serial client's commits (needs strace), and see a planted lack of them
	@command -v strace >/dev/null || { echo "make durability needs strace (apt-get install strace)" >&2; exit 1; }
	$(GO) test -vet=off -count=1 -v -timeout 10m -tags durability -run 'Synced|Syncs' ./internal/test/crash

.PHONY: sim all-sims
sim: $(if $(KIND),$(call part,sim,KIND),all-sims) ## faults: simulations in virtual time: SEED (1), STEPS (1000000) (KIND=lanes: one of them; KIND=list names them)
all-sims: sim-ranges
	$(if $(EPISODE),,$(MAKE) sim-lanes sim-consumer sim-homes sim-fence)
	$(if $(EPISODE),,$(MAKE) sim-streams STEPS=$$(($(STEPS) / 5)))

.PHONY: sim-ranges
sim-ranges: ## part: simulate range groups and transactions: SEED (1), STEPS (1000000, and a fifth more with transactions), each kind of event once in 1,000 steps; EPISODE plays one again
	$(GO) run ./internal/test/sim/cmd/sim -seed $(SEED) -steps $(STEPS) $(if $(EPISODE),-episode $(EPISODE))

.PHONY: sim-homes
sim-homes: ## part: simulate hand-overs between Kafka and the daemon: SEED (1), STEPS (1000000)
	$(GO) test -vet=off ./internal/home -run TestRandomRollouts -seed $(SEED) -seeds $$(($(STEPS) / 500 + 1))

.PHONY: selftest-homes
selftest-homes: ## part: plant faults in the hand-over
	$(GO) test -c -vet=off -tags plant -ldflags=-w -o bin/planted/homes ./internal/home
	@$(call each-plant,$(HOME_PLANTS),{ bin/planted/homes -test.timeout 10m || true; } | grep -m1 violation:)

.PHONY: sim-fence selftest-fence
sim-fence: ## part: simulate stale, new and restored daemons before a scaled application: SEED (1), STEPS (1000000)
	$(GO) test -vet=off ./internal/streams/fence -run TestRandomScalings -seed $(SEED) -seeds $$(($(STEPS) / 500 + 1))

selftest-fence: ## part: plant faults in the fence around scaled applications
	$(GO) test -c -vet=off -tags plant -ldflags=-w -o bin/planted/fence ./internal/streams/fence
	@$(call each-plant,$(FENCE_PLANTS),{ bin/planted/fence -test.timeout 10m -test.run TestRandomScalings || true; } | grep violation:)

.PHONY: sim-lanes
sim-lanes: ## part: simulate lanes: SEED (1), STEPS (1000000); EPISODE plays one again
	$(GO) run ./internal/test/sim/cmd/sim -lanes -seed $(SEED) -steps $(STEPS) $(if $(EPISODE),-episode $(EPISODE))

.PHONY: sim-consumer
sim-consumer: ## part: simulate the consumer protocol and conversions of groups: SEED (1), STEPS (1000000); EPISODE prints the trace of one
	$(GO) run ./internal/test/groupsim/cmd/sim -seed $(SEED) -steps $(STEPS) $(if $(EPISODE),-episode $(EPISODE))

.PHONY: sim-streams
sim-streams: ## part: simulate streams groups (make sim plays a fifth of the steps): SEED (1), STEPS (1000000); EPISODE prints the trace of one
	$(GO) run ./internal/test/groupsim/cmd/sim -streams -seed $(SEED) -steps $(STEPS) $(if $(EPISODE),-episode $(EPISODE))

.PHONY: selftest all-selftests
selftest: $(if $(KIND),$(call part,selftest,KIND),all-selftests) ## faults: plant faults one after another: the simulations have to find each (KIND=lanes: those of one; KIND=list names them)
all-selftests: selftest-ranges selftest-lanes selftest-consumer selftest-streams selftest-homes selftest-fence selftest-twin selftest-worker

.PHONY: selftest-ranges
selftest-ranges: ## part: plant faults in range groups and transactions
	@$(call each-plant,$(PLANTS),$(GO) run -tags plant ./internal/test/sim/cmd/sim -expect-violation -seed $(SEED) -steps 3000000)

.PHONY: selftest-lanes
selftest-lanes: ## part: plant faults in lanes, parked keys and probes
	@$(call each-plant,$(LANE_PLANTS),$(GO) run -tags plant ./internal/test/sim/cmd/sim -lanes -expect-violation -seed $(SEED) -steps 3000000)
	@$(call each-plant,$(PARK_PLANTS),$(GO) run -tags plant ./internal/test/sim/cmd/sim -lanes -world parks -expect-violation -seed $(SEED) -steps 6000000)
	@$(call each-plant,$(POSITION_PLANTS),$(GO) run -tags plant ./internal/test/sim/cmd/sim -lanes -world operators -expect-violation -seed $(SEED) -steps 3000000)
	@$(call each-plant,$(PROBE_PLANTS),$(GO) run -tags plant ./internal/test/sim/cmd/sim -lanes -world probes -expect-violation -seed $(SEED) -steps 6000000)

.PHONY: selftest-consumer
selftest-consumer: ## part: plant faults in consumer groups
	@$(call each-plant,null_releases strict_epoch growth_unseen,$(GO) run -tags plant ./internal/test/groupsim/cmd/sim -expect-violation -seed $(SEED))

.PHONY: selftest-streams
selftest-streams: ## part: plant faults in streams groups
	@$(call each-plant,$(STREAMS_PLANTS),$(GO) run -tags plant ./internal/test/groupsim/cmd/sim -streams -expect-violation -seed $(SEED))

.PHONY: selftest-worker
selftest-worker: ## part: plant a fault in the worker library's filtered fetch: its test has to find it
	{ $(GO) test -vet=off -count=1 -tags plant -ldflags "-X $$($(GO) list ./internal/plant).chosen=stale_filter" \
		-run TestARangeGrantedDuringAFetchLosesNothing ./worker || true; } | grep 'records were committed that no handler has seen'

.PHONY: interop-twin
interop-twin: ## part: a view and a real topic of its size must agree, on three brokers and three daemons: SEED (1), DISRUPTIONS (24 elections, restarts, compactions; ten minutes), DAEMON (another binary)
	$(GO) test -vet=off -count=1 -v -timeout 0 -run TestKafka ./internal/test/twin -seed $(SEED) -disruptions $(DISRUPTIONS) -daemon '$(abspath $(DAEMON))'

.PHONY: sim-twin
sim-twin: ## part: a view and a real topic of its size must agree, over a model of Kafka's log (only by name): SEED (1), OPERATIONS (100000; one minute)
	$(GO) test -vet=off -count=1 -v -timeout 0 -run TestModel ./internal/test/twin -seed $(SEED) -operations $(OPERATIONS)

.PHONY: selftest-twin
selftest-twin: ## part: plant faults in views, one after another: the twin test has to find each
	$(GO) test -c -vet=off -tags plant -ldflags=-w -o bin/planted/twin ./internal/test/twin
	@$(call each-plant,$(TWIN_PLANTS),{ bin/planted/twin -test.timeout 10m -test.run TestModel -seed $(SEED) -operations $(OPERATIONS) || true; } | grep -E 'DIFFERENCE|operations:$$' | grep -A1 DIFFERENCE)

# By default, minimizing one interesting input may take longer than FUZZTIME.
FUZZ = $(GO) test -C "$${file%/*}" -vet=off -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s </dev/null
.PHONY: fuzz
fuzz: ## faults: run each fuzz target for FUZZTIME (30s; SHARD=1/5: a fifth of them)
	@set -euo pipefail; \
	grep -roE --include='*_test.go' '^func Fuzz\w+' * | LC_ALL=C sort | \
	awk -F':func ' -v shard='$(or $(SHARD),1/1)' 'BEGIN {split(shard, s, "/")} (NR - 1) % s[2] + 1 == s[1] {print $$1, $$2; n++} END {exit !n}' | \
	while read -r file target; do \
		echo "== $$file $$target"; \
		$(FUZZ); \
	done

.PHONY: lint
lint: ## everyday: golangci-lint, which includes go vet, over all modules; tidy go.mod; actionlint
	$(TOOL) golangci-lint run --allow-parallel-runners ./...
	cd interop && $(GO) tool -modfile=../internal/tools/go.mod golangci-lint run --allow-parallel-runners --config ../.golangci.yml ./...
	cd interop/deploy && $(GO) tool -modfile=../../internal/tools/go.mod golangci-lint run --allow-parallel-runners --config ../../.golangci.yml ./...
	$(GO) mod tidy -diff
	$(GO) tool -modfile=internal/tools/actionlint/go.mod actionlint .github/workflows/*.yml

.PHONY: types page-types
MYPY = .venv/bin/mypy --cache-dir .cache/mypy
types: page-types ## everyday: check the type annotations of the Python sources and of the web page
	test -x .venv/bin/mypy || { python3 -m venv .venv && .venv/bin/pip install -q mypy==2.5.0; }
	$(MYPY) --config-file examples/python/mypy.ini
	$(MYPY) --strict --ignore-missing-imports interop/drivers/python/transform.py internal/test/bench/clients/batches.py $(wildcard interop/*/testdata/*.py interop/*/testdata/python)
page-types:
	cd interop/page && npm ci --no-audit --no-fund --ignore-scripts && npx tsc

# make test runs these too. The flags are the same, so that nothing is compiled twice.
DOCS_TESTS = ^Test(Reference|Docs|LinksAndDocs|Readme|TheProtocolPage|.*Documented)
WITH_DOCS_TESTS = ./cmd/coordinatord ./internal/daemon/setting ./internal/test/arch ./internal/test/e2e ./wire ./wire/krframe ./worker
.PHONY: docs-check
docs-check: ## everyday: the tests that compare the docs with the code, and follow their links
	@$(TEST) -run '$(DOCS_TESTS)' $(call plain,$(WITH_DOCS_TESTS))
	@$(TEST) -run '$(DOCS_TESTS)' $(call race,$(WITH_DOCS_TESTS))

.PHONY: fmt
fmt: ## everyday: format all modules
	$(TOOL) golangci-lint fmt
	cd interop && $(GO) tool -modfile=../internal/tools/go.mod golangci-lint fmt --config ../.golangci.yml
	cd interop/deploy && $(GO) tool -modfile=../../internal/tools/go.mod golangci-lint fmt --config ../../.golangci.yml

.PHONY: vuln
vuln: ## release: known vulnerabilities in what is called (asks the Go vulnerability database)
	$(TOOL) govulncheck ./...

.PHONY: clean
clean: ## everyday: remove what was built and installed
	rm -rf bin dist .cache bench.txt bench-go.txt

# The table of jobs is .ci/jobs.yaml. Only the command line sets JOBS and AGAIN.
JOBS =
AGAIN =
.PHONY: ci verify jobs bin/jobs
ci: bin/jobs ## everyday: the gate that CI runs on each change; about 20 minutes
	@exec bin/jobs -again -tier gate -jobs '$(value JOBS)'
verify: bin/jobs ## everyday: every job that has not passed on this code; hours, and resumable (JOBS=regexp: some; AGAIN=1: passed ones too)
	@exec bin/jobs $(if $(AGAIN),-again) -jobs '$(value JOBS)'
jobs: bin/jobs ## everyday: list the jobs, with their results on this code
	@exec bin/jobs -list -jobs '$(value JOBS)'
bin/jobs:
	@$(GO) build -o $@ ./internal/test/jobs

# Former names.
.PHONY: test-plain test-race exactly-once migration twin worker-releases twin-model sim-selftest sim-homes-selftest sim-fence-selftest twin-selftest worker-selftest
exactly-once: interop-exactly-once
migration: interop-migration
twin: interop-twin
worker-releases: interop-worker-releases
twin-model: sim-twin
sim-selftest: selftest
sim-homes-selftest: selftest-homes
sim-fence-selftest: selftest-fence
twin-selftest: selftest-twin
worker-selftest: selftest-worker
test-plain: quick-plain long-packages-plain long-tests-plain
test-race: quick-race quick-smoke long-packages-race long-tests-race
