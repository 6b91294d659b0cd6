# Twinrail. Start with `make demo` and `make test`. Both require Debian 12, Rust and root.

.PHONY: help demo test test-long test-share list-share test-guest scale deps packages grpcurl bench-deps release sim
.PHONY: sim-bugs sim-full sim-full-bugs model model-rules vhba-check chaos bench bench-api bench-lan bench-failover
.PHONY: bench-vhba bench-qos bench-cpu bench-web deb deb-packages web web-packages

# Incremental compilation costs time and gigabytes, so use it only if cargo has already created its cache.
ifeq ($(wildcard target/debug/incremental/*),)
export CARGO_INCREMENTAL = 0
endif

help:
	@echo 'make demo            run three directors and servers with real traffic, and cut their power; under 90 s after the build'
	@echo 'make demo STAY=1     keep the lab running after the demo, until Ctrl-C'
	@echo 'make test            run the linters and the regular tests; TEST="lab power_cuts::" selects tests'
	@echo 'make test-long       run the slow tests that have not passed yet for these files; STEPS="sim guest-*" selects steps'
	@echo 'make test-share      run the share of the ignored tests that CI runs for this commit; SHARE=3 selects another'
	@echo 'make list-share      print the tests of that share without running them; COMMIT=main, SHARE=3 or SHARE=all'
	@echo 'make release         build optimised test binaries in target/release'
	@echo 'make deb             build the Debian packages in target/debian; VERSION=0.5.0 overrides their version'
	@echo 'make test-guest      run the lab on RDMA rails (Soft-RoCE) under QEMU; TRIAL=rdma_cluster selects tests'
	@echo 'make sim             simulate clusters with random faults on a virtual clock; SEEDS=1000, or SEED=7 for one run'
	@echo 'make sim-bugs        check that the simulator finds each deliberate bug'
	@echo 'make sim-full        simulate with real directors, openraft and gRPC; SEEDS=200, or SEED=7 for one run'
	@echo 'make sim-full-bugs   check that the full-stack simulator finds each deliberate bug'
	@echo 'make model           explore every state of the failover models; MODEL=disk,move selects models'
	@echo 'make model-rules     disable each safety rule and print the counterexample; RULE=fence selects a rule'
	@echo 'make vhba-check      verify a disk under load during takeovers; SEED=1 TAKEOVERS=50 ARRAY=tgt, istgt or lio NO_QUORUM=1'
	@echo 'make chaos           inject faults into real processes and write a report; MINUTES=10 SEED=1 FAULTS=pause,drain ROUNDS=20'
	@echo 'make chaos SOAK=1    run for an hour, and check that memory, descriptors, threads and disk use stay flat'
	@echo 'make chaos POSTGRESQL=1   check that a PostgreSQL database on a profile recovers from each fault'
	@echo 'make chaos GRACE=1   inject the faults into a cluster with a quorum grace'
	@echo 'make scale           measure a failover with SERVERS=100 servers and a hello interval of HELLO=100 ms'
	@echo 'make bench           run bench-api, bench-lan, bench-failover, bench-vhba, bench-qos and bench-cpu'
	@echo 'make bench-cpu       measure idle processes, and how a busy director uses its threads'
	@echo 'make bench-qos       measure guarantees and limits on congested links; SCENE=to-server,limit selects scenes'
	@echo 'make bench-web       measure the web UI during failovers, and with 500 servers'
	@echo 'make web             rebuild node/web/dist after a change to the web UI or to a .proto file'
	@echo 'make deps            install the packages in debian-packages.txt; the other targets do this when needed'

# Naming a test makes cargo select the same features as `make test`, so both targets share one build.
demo: | packages $(if $(STAY),grpcurl)
	@cargo build --locked --workspace --bin twinrail --bin lab --bin demo --test workspace_rules
	@sync  # else the directors' disks still wait for what the build wrote
	@STAY=$(STAY) target/debug/demo

test: deps
	@TEST='$(TEST)' chaos-tests/scripts/test

test-long: deps deb-packages
	@chaos-tests/scripts/deps containers
	@chaos-tests/scripts/deps postgresql
	@chaos-tests/scripts/deps diskless
	@STEPS='$(STEPS)' chaos-tests/scripts/test-long

test-share: deps
	@SHARE='$(SHARE)' COMMIT='$(COMMIT)' chaos-tests/scripts/test-share

list-share: | packages
	@SHARE='$(SHARE)' COMMIT='$(COMMIT)' chaos-tests/scripts/test-share --list

test-guest: deps
	@chaos-tests/scripts/test-guest $(TRIAL)

deps: packages web-packages grpcurl

web-packages: packages
	@chaos-tests/scripts/deps web

web: web-packages
	@node/web/run build

packages:
	@chaos-tests/scripts/deps

grpcurl: packages
	@chaos-tests/scripts/grpcurl

bench-deps:
	@chaos-tests/scripts/deps bench

release: | packages
	@cargo build --release --locked -p twinrail -p twinrail-lab -p twinrail-chaos-tests
	@chaos-tests/scripts/symbols target/release/twinrail

deb-packages:
	@chaos-tests/scripts/deps deb

# Only the product is selected, so that no test package enables the feature `testing`.
deb: deb-packages
	@cargo build --release --locked -p twinrail
	@node/debian/build target/release/twinrail target/debian $(VERSION)

SEEDS ?= 1000

# Does not require root.
sim sim-bugs:
	@cargo build --release --locked -p twinrail -p twinrail-lab -p twinrail-chaos-tests -p twinrail-sim --bin sim
	@target/release/sim $(if $(filter sim-bugs,$@),--bugs --seeds 200,$(if $(SEED),--seed $(SEED),--seeds $(SEEDS)))

# Requires gcc: each simulation is a process with a preloaded library that derives all randomness from the seed.
sim-full: SEEDS = 200
sim-full sim-full-bugs:
	@cargo build --release --locked -p twinrail-sim-full
	@target/release/sim-full $(if $(filter sim-full-bugs,$@),--bugs --seeds 40,$(if $(SEED),--seed $(SEED),--seeds $(SEEDS)))

# Does not require root.
model model-rules:
	@cargo build --release --locked -p twinrail -p twinrail-lab -p twinrail-chaos-tests -p twinrail-sim --bin model
	@target/release/model $(if $(filter model-rules,$@),$(if $(RULE),--without $(RULE),--rules),$(if $(MODEL),--only $(MODEL)))

CHECK_SEEDS = 1,2,3,4
TAKEOVERS ?= 50
ARRAY ?= tgt

vhba-check: release
	@$(if $(filter lio,$(ARRAY)),TWINRAIL_LAB_EMULATED=1 target/release/guest run --timeout 14400 --) \
		target/release/vhba-check --array $(ARRAY) --seed $(or $(SEED),$(CHECK_SEEDS)) --takeovers $(TAKEOVERS) \
		$(if $(NO_QUORUM),--no-quorum)

# MINUTES, SEED, FAULTS, ROUNDS, DIRECTORS, INVARIANTS, SCHEDULE, OLD_BINARY, REPORT: see `target/release/chaos --help`.
chaos: release
	@$(if $(POSTGRESQL),chaos-tests/scripts/deps postgresql)
	@target/release/chaos $(if $(POSTGRESQL),--postgresql) $(if $(GRACE),--grace) \
		$(if $(SCHEDULE)$(ROUNDS),,--minutes $(or $(MINUTES),$(if $(SOAK),60,10))) $(if $(ROUNDS),--rounds $(ROUNDS)) \
		$(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(INVARIANTS),--invariants $(INVARIANTS)) \
		$(if $(DIRECTORS),--directors $(DIRECTORS)) $(if $(SOAK),--soak) $(if $(USER_SPACE),--user-space) \
		$(if $(SCHEDULE),--schedule $(SCHEDULE)) $(if $(OLD_BINARY),--old-binary $(OLD_BINARY)) $(if $(REPORT),--report $(REPORT))

# On two cores, more servers need a longer hello interval.
SERVERS ?= 100
HELLO ?= 100

scale: | packages
	@cargo build --release --locked -p twinrail -p twinrail-lab -p twinrail-chaos-tests -p twinrail-crowd
	@target/release/crowd --servers $(SERVERS) --hello-interval-ms $(HELLO)

bench bench-api bench-lan bench-failover bench-vhba: bench-deps

bench: release
	@target/release/lab bench

bench-api: release
	@target/release/lab bench api

bench-lan: release
	@target/release/lab bench lan filters

bench-failover: release
	@target/release/lab bench failover rails many

bench-vhba: release
	@target/release/lab bench vhba portals

bench-cpu: release
	@target/release/lab bench idle threads

bench-qos: release
	@target/release/lab bench qos $(if $(SCENE),--scene $(SCENE))

bench-web: web-packages
	@cargo build --release --locked -p twinrail -p twinrail-lab -p twinrail-chaos-tests -p twinrail-crowd
	@target/release/crowd --web --servers 500 --hello-interval-ms 750
