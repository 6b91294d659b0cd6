# Twinrail. Two commands to begin with: `make demo` and `make test`. Both need Debian 12, Rust and root rights.

.PHONY: help demo test test-long test-guest scale deps packages grpcurl bench-deps release sim sim-bugs sim-full sim-full-bugs model model-rules vhba-check chaos bench bench-api bench-lan bench-failover bench-vhba

# What makes the next build faster takes time and gigabytes: only for those who have built with cargo itself.
ifeq ($(wildcard target/debug/incremental/*),)
export CARGO_INCREMENTAL = 0
endif

help:
	@echo 'make demo            three directors, real servers, real traffic, power cuts: the story, in under 90 s after the build'
	@echo 'make demo STAY=1     the same, and the lab stays up until Ctrl-C'
	@echo 'make test            formatting, clippy, docs, all tests but the long ones; TEST="lab power_cuts::": those alone'
	@echo 'make test-long       what takes longer: more faults of each kind, and all that runs on RDMA rails'
	@echo 'make release         the optimised programs, in target/release'
	@echo 'make test-guest      the lab on RDMA rails (Soft-RoCE), in a Debian kernel under QEMU; TRIAL=rdma_cluster: that one'
	@echo 'make sim             whole clusters on a virtual clock, faults of every kind: SEEDS=1000 of them; SEED=7: that one'
	@echo 'make sim-bugs        deliberate bugs, each of which the simulator must find'
	@echo 'make sim-full        the same with real directors, openraft and gRPC: SEEDS=200 of them; SEED=7: that one'
	@echo 'make sim-full-bugs   deliberate bugs of that level, each of which must be found'
	@echo 'make model           models of the failover protocol, every state of them; MODEL=disk,move: those alone'
	@echo 'make model-rules     each rule of it switched off, and how that goes wrong; RULE=fence: that one'
	@echo 'make vhba-check      a disk under load through 50 takeovers on each of 4 seeds; SEED=1 TAKEOVERS=50: one seed; ARRAY=istgt or lio'
	@echo 'make chaos           faults from a seed against real processes, and a report; MINUTES=10 SEED=1 FAULTS=pause,drain ROUNDS=20'
	@echo 'make scale           SERVERS=100 servers of 16 adapters each, HELLO=100 ms from hello to hello; the director with most of them loses its power'
	@echo 'make bench           all benchmarks; bench-api, bench-lan, bench-failover, bench-vhba: each alone'
	@echo 'make deps            installs what the above need (debian-packages.txt); they call it themselves'

# Builds only the programs that it needs; the first time takes minutes, and cargo says how far it is. With a test among them, cargo builds all
# as `make test` needs it.
demo: | packages $(if $(STAY),grpcurl)
	@cargo build --locked --workspace --bin twinrail --bin lab --bin demo --test workspace_rules
	@sync  # else the directors' disks still wait for what the build wrote
	@STAY=$(STAY) target/debug/demo

test: deps
	@TEST='$(TEST)' chaos-tests/scripts/test

test-long: deps
	@chaos-tests/scripts/test-long

test-guest: deps
	@chaos-tests/scripts/test-guest $(TRIAL)

deps: packages grpcurl

packages:
	@chaos-tests/scripts/deps

grpcurl: packages
	@chaos-tests/scripts/grpcurl

bench-deps:
	@chaos-tests/scripts/deps bench

release: | packages
	@cargo build --release --locked -p twinrail -p twinrail-chaos-tests
	@chaos-tests/scripts/symbols target/release/twinrail

SEEDS ?= 1000

# Needs no root rights.
sim sim-bugs:
	@cargo build --release --locked -p twinrail -p twinrail-chaos-tests -p twinrail-sim --bin sim
	@target/release/sim $(if $(filter sim-bugs,$@),--bugs --seeds 200,$(if $(SEED),--seed $(SEED),--seeds $(SEEDS)))

# Needs gcc beside Rust: each world is a process whose randomness comes from its seed by a library put before the C library.
sim-full: SEEDS = 200
sim-full sim-full-bugs:
	@cargo build --release --locked -p twinrail-sim-full
	@target/release/sim-full $(if $(filter sim-full-bugs,$@),--bugs --seeds 40,$(if $(SEED),--seed $(SEED),--seeds $(SEEDS)))

# Needs no root rights.
model model-rules:
	@cargo build --release --locked -p twinrail -p twinrail-chaos-tests -p twinrail-sim --bin model
	@target/release/model $(if $(filter model-rules,$@),$(if $(RULE),--without $(RULE),--rules),$(if $(MODEL),--only $(MODEL)))

CHECK_SEEDS = 1,2,3,4
TAKEOVERS ?= 50
ARRAY ?= tgt

vhba-check: release
	@$(if $(filter lio,$(ARRAY)),TWINRAIL_LAB_EMULATED=1 target/release/guest run --timeout 14400 --) \
		target/release/vhba-check --array $(ARRAY) --seed $(or $(SEED),$(CHECK_SEEDS)) --takeovers $(TAKEOVERS)

# MINUTES, SEED, FAULTS, ROUNDS, DIRECTORS, INVARIANTS, SCHEDULE, OLD_BINARY, REPORT: `target/release/chaos --help` says what they are.
chaos: release
	@target/release/chaos \
		$(if $(SCHEDULE)$(ROUNDS),,--minutes $(or $(MINUTES),10)) $(if $(ROUNDS),--rounds $(ROUNDS)) \
		$(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(INVARIANTS),--invariants $(INVARIANTS)) \
		$(if $(DIRECTORS),--directors $(DIRECTORS)) \
		$(if $(SCHEDULE),--schedule $(SCHEDULE)) $(if $(OLD_BINARY),--old-binary $(OLD_BINARY)) $(if $(REPORT),--report $(REPORT))

# On two cores everybody has to say hello less often the more there are.
SERVERS ?= 100
HELLO ?= 100

scale: | packages
	@cargo build --release --locked -p twinrail -p twinrail-chaos-tests -p twinrail-crowd
	@target/release/crowd --servers $(SERVERS) --hello-interval-ms $(HELLO)

bench bench-api bench-lan bench-failover bench-vhba: bench-deps

bench: release
	@target/release/lab bench

bench-api: release
	@target/release/lab bench api

bench-lan: release
	@target/release/lab bench lan

bench-failover: release
	@target/release/lab bench failover many

bench-vhba: release
	@target/release/lab bench vhba portals
