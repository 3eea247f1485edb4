# This file builds and runs the daemon, and runs Go's tests. The commands of all other targets are in .ci/jobs.yaml.
.DEFAULT_GOAL := help
SHELL := /bin/bash
VERSION = $(shell sh deploy/release/version.sh)
KAFKA = real
# Only the command line sets these.
SUITE =
KIND =
JOBS =
AGAIN =

TABLE_TARGETS := $(shell awk '/^  - name: / {print $$3}' .ci/jobs.yaml)
# No target is a file that make could find up to date.
.PHONY: $(TABLE_TARGETS) $(shell grep -o '^[a-z][a-z/ -]*:' Makefile | tr -d :)

# $(call describe,SECTION,PREFIX) prints the targets of a section whose names have the prefix, with their descriptions.
describe = sed -nE "s/^(  - name: )?$(2)([a-z-]+).*[\#]{2} $(1): /\2|/p" Makefile .ci/jobs.yaml | awk -F'|' '{printf "  %-18s %s\n", $$1, $$2}'

help: ## everyday: show this list
	@for section in 'everyday/Everyday' 'demos/Demos' 'kafka/Beside a real Kafka' 'faults/Faults' 'release/Release'; do \
		echo "$${section#*/}"; $(call describe,$${section%/*}); \
	done

# The compiler is silent, and a first build takes minutes.
build-notice:
	@n=$$(go list -deps -f '{{if .Stale}}x{{end}}' ./cmd/coordinatord | grep -c x); \
	[ "$$n" -lt 20 ] || echo "compiling $$n packages: this can take a few minutes; later builds take seconds" >&2

build: build-notice ## everyday: build bin/coordinatord
	go build -ldflags '-X main.release=$(VERSION)' -o bin/coordinatord ./cmd/coordinatord

run: build ## everyday: build, then run one daemon with an in-process fake Kafka that has the topics orders and jobs
	@exec bin/coordinatord dev --topics orders:6,jobs:1

demo: build ## demos: key ranges at work, in one process and under 90 seconds
	@exec bin/coordinatord demo

demo-lanes: build ## demos: plain consumers of one partition go from 1 to 8 and back, in one process and under 90 seconds
	@exec bin/coordinatord demo --lanes

cluster: build-notice ## demos: three daemons beside a real Apache Kafka of three brokers, as local processes, until Ctrl-C (KAFKA=fake: needs only Go)
	@exec go run ./test/lab/cmd/cluster --kafka $(KAFKA)

# Packages of one goroutine, tests included (test/arch checks it): there is no race to detect, and without the detector they
# take a fifth of the time.
SERIAL = $(filter ./internal/group ./internal/group/%,$(PACKAGES)) \
	./assignment ./internal/auth/acl ./internal/lane/balance ./internal/cluster/nodes ./internal/codec ./internal/codec/consumerproto \
	./internal/dev/oracle ./internal/fetch ./internal/fetch/split ./internal/fetch/summary ./internal/home/handover ./internal/lane ./internal/lane/probe \
	./internal/streams/fence ./internal/streams/scale ./internal/streams/tasks ./internal/streams/topology ./test/groupsim \
	./test/sim ./internal/view ./keyrange ./protocol ./wire/krframe ./worker/internal/scheduler
serial-packages:
	@echo $(SERIAL)
# These tests check a daemon that is built without the race detector, read source files, or are benchmarks. The detector would only slow
# them down.
BLACK_BOX = ./test/abuse ./test/arch ./test/crash ./test/linear ./test/virtual
TEST = go test -vet=off -shuffle=on -tags invariants -parallel 6 -timeout 20m
# Programs with the race detector would wait a second before they exit, and there are hundreds.
export GORACE ?= atexit_sleep_ms=0
# Property tests play the same cases on every run. RAPID_SEED=0 draws new ones, RAPID_CHECKS=10000 more of them.
export RAPID_SEED ?= 1

# make test leaves to make test-long the packages of LONG, but for SMOKE_TESTS, and the tests that long-tests.txt names.
LONG = $(filter-out ./test/arch,$(filter ./test/%,$(PACKAGES))) ./internal/dev/demo
SMOKE_TESTS = ^(TestDevSaysWhatToTypeNext|TestServeLifecycle|TestReferencePages|TestThreeDaemonsElectALeader)$$
LONG_TESTS = ^($(shell awk '/^\./ {print $$2}' test/long-tests.txt | paste -sd'|' -))$$
WITH_LONG_TESTS = $(sort $(shell awk '/^\./ {print $$1}' test/long-tests.txt))
PACKAGES = $(patsubst github.com/coordinatord/coordinatord/%,./%,$(shell go list -e -find ./...))
plain = $(filter $(BLACK_BOX) $(SERIAL),$(1))
race = -race $(filter-out $(BLACK_BOX) $(SERIAL),$(1))

test: ## everyday: the quick tests; they need nothing but Go, a C compiler and the module proxy
	@$(MAKE) --no-print-directory -j2 -k quick-race quick-plain quick-smoke
test-long: ## everyday: the other tests that need no more: daemons as processes, long random walks
	@$(MAKE) --no-print-directory -j2 -k long-packages-race long-packages-plain long-tests-race long-tests-plain

# Side by side, since the tests of processes mostly wait.
quick-race quick-plain: quick-%:
	@$(TEST) -skip '$(LONG_TESTS)' $(call $*,$(filter-out $(LONG),$(PACKAGES)))
quick-smoke:
	@$(TEST) -run '$(SMOKE_TESTS)' -race ./test/e2e
long-packages-race long-packages-plain: long-packages-%:
	@$(TEST) -skip '$(SMOKE_TESTS)' $(call $*,$(LONG))
long-tests-race long-tests-plain: long-tests-%:
	@$(TEST) -run '$(LONG_TESTS)' $(call $*,$(WITH_LONG_TESTS))

# make test runs these too. The flags are the same, so that nothing is compiled twice.
DOCS_TESTS = ^Test(Reference|Docs|LinksAndDocs|Readme|TheProtocolPage|.*Documented)
WITH_DOCS_TESTS = ./cmd/coordinatord ./test/arch ./test/e2e ./wire ./wire/krframe ./worker
docs-check: ## everyday: the tests that compare the docs with the code, and follow their links
	@$(TEST) -run '$(DOCS_TESTS)' $(call plain,$(WITH_DOCS_TESTS))
	@$(TEST) -run '$(DOCS_TESTS)' $(call race,$(WITH_DOCS_TESTS))

docs: ## everyday: generate the pages of settings, commands and metrics from the code
	@$(TEST) -run '^TestReference' ./cmd/coordinatord ./test/e2e -update

clean: ## everyday: remove what was built and installed
	rm -rf bin dist .cache bench.txt bench-go.txt

ci: bin/jobs ## everyday: the gate that CI runs on each change; 40 to 60 minutes on two cores
	@exec bin/jobs -again -tier gate -jobs '$(value JOBS)'
verify: bin/jobs ## everyday: every job that has not passed on this code; hours, and resumable (JOBS=regexp: some; AGAIN=1: passed ones too)
	@exec bin/jobs $(if $(AGAIN),-again) -jobs '$(value JOBS)'
jobs: bin/jobs ## everyday: list the jobs, with their results on this code
	@exec bin/jobs -list -jobs '$(value JOBS)'
bin/jobs:
	@go build -o $@ ./test/jobs

# make interop SUITE=NAME runs the target interop-NAME; make sim and make selftest take KIND likewise.
run-part = $(if $(filter $@-$(2),$(TABLE_TARGETS)),exec bin/jobs -run $@-$(2),echo "make $@: $(1) must be one of"; $(call describe,part,$@-) | sort; test '$(2)' = list)
ALL_SUITES = harnesses|quick-differential|$(if $(filter quick,$(INTEROP)),quick,interop)-.*

interop: bin/jobs ## kafka: real clients on a real Apache Kafka (INTEROP=quick: a short form; SUITE=lanes: one suite; SUITE=list names them)
	@$(if $(SUITE),$(call run-part,SUITE,$(SUITE)),exec bin/jobs -again -jobs '$(ALL_SUITES)')
sim selftest: bin/jobs
	@$(if $(KIND),$(call run-part,KIND,$(KIND)),exec bin/jobs -run $@)
$(filter-out sim selftest,$(TABLE_TARGETS)): bin/jobs
	@exec bin/jobs -run $@
