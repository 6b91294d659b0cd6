# Twinrail. Start with `make demo` and `make test`. Both require Debian 12 and Rust; the tests also require root.

.PHONY: help demo test lint test-rest test-all test-long test-share list-share test-guest scale deps release sim
.PHONY: sim-bugs sim-full sim-full-bugs model model-rules vhba-check chaos bench bench-api bench-lan bench-failover
.PHONY: bench-vhba bench-vhba-guest bench-qos bench-cpu bench-web deb rpm web grpcurl lab-deps bench-deps

# Installs sections of debian-packages.txt.
DEPS = chaos-tests/scripts/deps

# Cargo derives the features from the selected packages, so all optimised test programs select the same ones. The
# full-stack simulator is not among them: benchmarks must not run on a tokio with its simulated clock.
BUILD_RELEASE = cargo build --release --locked --workspace --exclude twinrail-sim-full

help:
	@echo 'make demo            run three directors and servers with real traffic, and cut their power; under 90 s after the build'
	@echo 'make demo STAY=1     keep the lab running after the demo, until Ctrl-C'
	@echo 'make test            run the unit and property tests, and one lab test for each main promise'
	@echo 'make test TEST=...   run one test program, with a filter: TEST="lab power_cuts::" or TEST="lib reconciler"'
	@echo 'make lint            run clippy, and check the web UI and the generated files'
	@echo 'make test-rest       run the other lab tests, the browser, and short runs of the simulators, the models and the guest'
	@echo 'make test-all        run test, lint and test-rest: what every commit must pass'
	@echo 'make test-long       run the slow tests that have not passed yet for these files; STEPS="sim guest-*" selects steps'
	@echo 'make test-share      run the share of the ignored tests that CI runs for this commit; SHARE=3 selects another'
	@echo 'make list-share      build the tests, and print those of that share; COMMIT=main, SHARE=3 or SHARE=all'
	@echo 'make release         build optimised test binaries in target/release'
	@echo 'make deb             build the Debian packages in target/debian; VERSION=0.6.0 overrides their version'
	@echo 'make rpm             build the packages for Rocky Linux and RHEL 9 in target/rpm'
	@echo 'make test-guest      test RDMA, Fibre Channel, TCMU and LIO under QEMU; TRIAL=rdma_cluster selects tests'
	@echo 'make sim             simulate clusters with random faults on a virtual clock; SEEDS=1000 FROM=1, or SEED=7 for one run'
	@echo 'make sim-bugs        check that the simulator finds each deliberate bug'
	@echo 'make sim-full        simulate with real directors, openraft and gRPC; SEEDS=200 FROM=1, or SEED=7 for one run'
	@echo 'make sim-full-bugs   check that the full-stack simulator finds each deliberate bug'
	@echo 'make model           explore every state of the failover models; MODEL=disk,move selects models'
	@echo 'make model-rules     disable each safety rule and print the counterexample; RULE=fence selects a rule'
	@echo 'make vhba-check      verify a disk under load during takeovers; SEED=1 TAKEOVERS=50 ARRAY=tgt, istgt or lio NO_QUORUM=1'
	@echo 'make chaos           inject faults into real processes and write a report; MINUTES=10 SEED=1 FAULTS=pause,drain ROUNDS=20'
	@echo 'make chaos SOAK=1    run for an hour, and check that memory, descriptors, threads and disk use stay flat'
	@echo 'make chaos POSTGRESQL=1   check that a PostgreSQL database on a profile recovers from each fault'
	@echo 'make chaos OPERATOR=all   let a random operator issue commands between the faults, and check that no file is lost'
	@echo 'make chaos GRACE=1   inject the faults into a cluster with a quorum grace'
	@echo 'make chaos INTERFACE=loop-device   check the disk through a block device instead of NBD; also for vhba-check'
	@echo 'make scale           compare failovers with 4 and SERVERS=300 servers; VNICS=2 VHBAS=1 CUTS=5 QUIET=60 HELLO=10'
	@echo 'make bench           run bench-api, bench-lan, bench-failover, bench-vhba, bench-qos and bench-cpu'
	@echo 'make bench-vhba-guest   compare loop devices and SCSI disks with open-iscsi, under QEMU'
	@echo 'make bench-cpu       measure idle processes, and how a busy director uses its threads'
	@echo 'make bench-qos       measure guarantees and limits on congested links; SCENE=to-server,limit selects scenes'
	@echo 'make bench-web       measure the web UI during failovers, and with 500 servers'
	@echo 'make web             rebuild node/web/dist after a change to the web UI or to a .proto file'
	@echo 'make deps            install what test-all needs; each target installs its own packages when needed'

# With --workspace, cargo selects the same features as for the tests, so they share this build.
demo: $(if $(STAY),grpcurl)
	@$(DEPS) build lab
	@cargo build --locked --workspace --bin twinrail --bin lab --bin demo
	@sync  # Otherwise the directors' first writes wait for those of the build.
	@STAY=$(STAY) target/debug/demo

test:
	@$(if $(TEST),TEST='$(TEST)' chaos-tests/scripts/test-one,chaos-tests/scripts/test quick)

lint:
	@chaos-tests/scripts/test lint

test-rest:
	@chaos-tests/scripts/test rest

test-all:
	@chaos-tests/scripts/test quick lint rest

test-long: deps
	@$(DEPS) deb rpm containers ansible postgresql pacemaker diskless
	@STEPS='$(STEPS)' chaos-tests/scripts/test-long

test-share: deps
	@SHARE='$(SHARE)' COMMIT='$(COMMIT)' chaos-tests/scripts/test-share

list-share:
	@$(DEPS) build
	@SHARE='$(SHARE)' COMMIT='$(COMMIT)' chaos-tests/scripts/test-share --list

test-guest:
	@$(DEPS) build lab test guest postgresql pacemaker
	@chaos-tests/scripts/test-guest $(TRIAL)

deps: grpcurl
	@$(DEPS) build lab test lint guest test-all web browser

lab-deps:
	@$(DEPS) build lab test

bench-deps:
	@$(DEPS) bench postgresql

grpcurl:
	@chaos-tests/scripts/grpcurl

web:
	@$(DEPS) web
	@node/web/run build

PROGRAMS = twinrail lab demo chaos guest vhba-check

release: | lab-deps
	@$(BUILD_RELEASE) $(PROGRAMS:%=--bin %)
	@chaos-tests/scripts/symbols target/release/twinrail

# Only the product is selected, so that no test package enables the feature `testing`.
deb:
	@$(DEPS) build deb
	@cargo build --release --locked -p twinrail
	@node/debian/build target/release/twinrail target/debian $(VERSION)

rpm:
	@$(DEPS) build deb rpm
	@cargo build --release --locked -p twinrail
	@node/rpm/build target/release/twinrail target/rpm $(VERSION)

SEEDS ?= 1000
FROM ?= 1
WORLDS = $(if $(SEED),--seed $(SEED),--from $(FROM) --seeds $(SEEDS))

# Does not require root.
sim sim-bugs:
	@$(DEPS) build
	@$(BUILD_RELEASE) --bin sim
	@target/release/sim $(if $(filter sim-bugs,$@),--bugs --seeds 200,$(WORLDS))

# Requires gcc: each simulation is a process with a preloaded library that derives all randomness from the seed.
sim-full: SEEDS = 200
sim-full sim-full-bugs:
	@$(DEPS) build
	@cargo build --release --locked --workspace --bin sim-full
	@target/release/sim-full $(if $(filter sim-full-bugs,$@),--bugs --seeds 40,$(WORLDS))

# Does not require root.
model model-rules:
	@$(DEPS) build
	@$(BUILD_RELEASE) --bin model
	@target/release/model $(if $(filter model-rules,$@),$(if $(RULE),--without $(RULE),--rules),$(if $(MODEL),--only $(MODEL)))

CHECK_SEEDS = 1,2,3,4
TAKEOVERS ?= 50
ARRAY ?= tgt

vhba-check: release
	@$(if $(filter lio,$(ARRAY)),$(DEPS) guest)
	@$(if $(filter lio,$(ARRAY)),TWINRAIL_LAB_EMULATED=1 target/release/guest run --timeout 14400 --) \
		target/release/vhba-check --array $(ARRAY) --seed $(or $(SEED),$(CHECK_SEEDS)) --takeovers $(TAKEOVERS) \
		$(if $(NO_QUORUM),--no-quorum) $(DAEMON_KILLS:%=--daemon-kills %) $(INTERFACE:%=--interface %)

# MINUTES, SEED, FAULTS, ROUNDS, DIRECTORS, INVARIANTS, SCHEDULE, OLD_BINARY, REPORT: see `target/release/chaos --help`.
chaos: release
	@$(if $(POSTGRESQL),$(DEPS) postgresql)
	@target/release/chaos $(if $(POSTGRESQL),--postgresql) $(if $(COMPACT),--compact) $(if $(GRACE),--grace) \
		$(INTERFACE:%=--interface %) $(OPERATOR:%=--operator %) \
		$(if $(SCHEDULE)$(ROUNDS),,--minutes $(or $(MINUTES),$(if $(SOAK),60,10))) $(if $(ROUNDS),--rounds $(ROUNDS)) \
		$(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(INVARIANTS),--invariants $(INVARIANTS)) \
		$(if $(DIRECTORS),--directors $(DIRECTORS)) $(if $(SOAK),--soak) $(if $(USER_SPACE),--user-space) \
		$(if $(SCHEDULE),--schedule $(SCHEDULE)) $(if $(OLD_BINARY),--old-binary $(OLD_BINARY)) $(if $(REPORT),--report $(REPORT))

SERVERS ?= 300

scale: | lab-deps
	@$(BUILD_RELEASE) --bin twinrail --bin lab --bin crowd
	@target/release/crowd --servers $(SERVERS) $(VNICS:%=--vnics %) $(VHBAS:%=--vhbas %) $(CUTS:%=--cuts %) \
		$(QUIET:%=--quiet-s %) $(HELLO:%=--hello-interval-ms %)

bench bench-api bench-lan bench-failover bench-vhba: bench-deps

bench: release
	@target/release/lab bench

bench-api: release
	@target/release/lab bench api

bench-lan: release
	@target/release/lab bench lan directions filters

bench-failover: release
	@target/release/lab bench failover rails many

bench-vhba: release
	@target/release/lab bench vhba vhba-applications vhba-busy vhba-failover portals

bench-vhba-guest: release
	@$(DEPS) guest
	@chaos-tests/scripts/bench-vhba-guest

bench-cpu: release
	@target/release/lab bench idle threads

bench-qos: release
	@target/release/lab bench qos $(if $(SCENE),--scene $(SCENE))

bench-web: | lab-deps
	@$(DEPS) web browser
	@$(BUILD_RELEASE) --bin twinrail --bin lab --bin crowd
	@target/release/crowd --web --servers 500 --vnics 14 --vhbas 2 --hello-interval-ms 750
