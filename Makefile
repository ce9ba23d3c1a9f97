# The commands people type. What they do is in scripts/; CMake builds (CMakePresets.json).
# `make help` lists the lines with ##, under the headings with ##@.
.DEFAULT_GOAL := help
SHELL := /bin/bash

# This comes first, because the scripts need Linux's own tools even to say what is missing.
ifneq ($(shell uname -s),Linux)
ifneq ($(filter-out help clean,$(MAKECMDGOALS)),)
$(error raftkv builds and runs only on Linux. Run make in a container or virtual machine with Debian 12 or 13: \
  see "macOS and Windows" in docs/operate/install.md)
endif
endif

##@ Start here
.PHONY: run test build install package

run: ## Install what is missing, build, and run three nodes on this machine (Ctrl-C stops them): make run [TLS=1]
	@scripts/install-deps --run
	@scripts/build release raftkvd $(if $(filter-out 0,$(TLS)),raftkvctl)
	@RAFTKV_TLS=$(or $(TLS),0) RAFTKV_BUILD_CTL=1 exec scripts/run-cluster

test: ## Build, and run the unit tests and one end-to-end test for each feature

build: ## Install what is missing and build everything (build/release/bin)
	@scripts/install-deps --test
	@scripts/build release

PREFIX ?= /usr/local
# The recipes read these from the environment, where spaces and quotes do no harm.
install uninstall: export PREFIX := $(PREFIX)
install: export BUILD = release
install: ## Build, and install below a directory: make install [PREFIX=/usr/local] [DESTDIR=dir] [BUILD=fast]
	@scripts/install "$$PREFIX" "$$BUILD"

package image bench bench-page: export RAFTKV_LIBRARIES = system
package: BUILD = fast
package: ## Build the Debian packages raftkv-server and raftkv-tools (build/packages): make package [BUILD=release]
	@[[ '$(BUILD)' =~ ^(fast|release)$$ ]] || { echo "raftkv: BUILD is '$(BUILD)'; choose fast or release" >&2; exit 1; }
	@scripts/install-deps
	@scripts/build $(BUILD) packaged
	@umask 022 && cpack --config build/$(BUILD)/CPackConfig.cmake -B build/packages

##@ Other ways to install, and cleaning up
.PHONY: image dist arm64 uninstall clean help

image: export BUILD = fast
image: export FORMAT = docker
image: ## Build the container image, as an archive in build/image: make image [BUILD=release] [FORMAT=oci]
	@scripts/install-deps --image
	@scripts/build-image "$$BUILD" "$$FORMAT"

dist: ## Build an archive that runs on any x86-64 Linux with glibc 2.34 (build/dist); needs micromamba, mamba or conda
	@scripts/build conda packaged
	@build/conda-clients/bin/python3 packaging/dist.py build/dist

arm64: ## Cross-compile the server and tools for this Debian on arm64 (build/arm64/bin)
	@scripts/install-deps --arm64
	@scripts/build arm64 raftkvd raftkvctl raftkv-dump raftkv-check raftkv-bench

uninstall: ## Remove what make install installed: make uninstall [PREFIX=/usr/local] [DESTDIR=dir]
	@scripts/install --uninstall "$$PREFIX"

clean: ## Remove what was built (not ./data)
	@rm -rf build/release build/fast build/conda build/arm64 build/dist build/packages build/image build/tmp build/debug build/dev build/asan build/tsan build/fuzz build/mutations build/e2e-logs build/mypy build/results

help: ## This list
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
	  /^[a-z0-9-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

##@ Developing. The tiers of tests, make test too, take [ONLY=tests/FOLDER-OR-FILE]
.PHONY: lint format tidy

# Tiers that are named together run as one, so that builds overlap with tests that wait, and one count ends them.
TIERS := test test-e2e test-sanitizers test-ecosystem test-perf test-all
.PHONY: $(TIERS) tiers
test-e2e: ## The other tests with real processes
test-sanitizers: ## The server's tests under AddressSanitizer, UndefinedBehaviorSanitizer and ThreadSanitizer
test-ecosystem: ## The tests with a browser, Patroni, Prometheus, proxies, S3, other clients and the image
test-perf: ## The tight bounds on time, memory and background work, one at a time; needs an idle machine
test-all: ## All five tiers
$(TIERS): tiers
	@:
tiers:
	@scripts/test-tiers $(if $(ONLY),--only '$(ONLY)') $(filter $(TIERS),$(MAKECMDGOALS))

lint: ## Run the linters on the files added after commit 6c7ff7c: make lint [FILES=paths]
	@scripts/install-deps --lint
	@scripts/lint $(FILES)

format: ## Format the C++ files that are new or have uncommitted changes
	@scripts/install-deps --lint
	@scripts/format

tidy: ## Run clang-tidy with its slow analyzer, for advice, on old files too: make tidy [FILES=src]
	@scripts/install-deps --lint
	@scripts/tidy --advice $(or $(FILES),src)

##@ Benchmarks
.PHONY: bench bench-page

bench: ## Install etcd's server (not started) to measure against, and build
	@scripts/install-deps --bench
	@scripts/fetch-etcd || echo "raftkv: the benchmarks will use the etcd on PATH"
	@scripts/build fast raftkvd raftkvctl raftkv-bench raftkv-watch-bench raftkv-mix ceiling time_locks

bench-page: ## Measure beside etcd for half an hour, and write docs/reference/benchmarks.md; needs an idle machine
	@scripts/install-deps --bench
	@scripts/fetch-etcd
	@bench/page

##@ Long tests, which CI leaves out
.PHONY: release-check test-fast test-mutations sim compare fuzz soak test-power test-upgrades asan tsan

release-check: ## Run what CI leaves out, or resume it (hours): make release-check [STEPS='perf fast'] [AGAIN=1] [STATUS=1]
	@exec scripts/release-check $(if $(filter-out 0,$(AGAIN)),--again) $(if $(filter-out 0,$(STATUS)),--status) $(STEPS)

# The last release is compiled first, because its compilers would slow the tests beside e2e_upgrade.
test-fast: export RAFTKV_LIBRARIES = system
test-fast: ## Run the whole suite on the build that packages ship; needs an idle machine
	@scripts/install-deps --e2e --ecosystem
	@scripts/build fast
	@scripts/build-previous last raftkvd raftkvctl raftkv-dump >/dev/null
	@scripts/test fast

test-mutations: ## Check that the simulator finds every planted bug, and the seeded comparison its share
	@scripts/install-deps --e2e
	@scripts/sim-mutations
	@scripts/compare-mutations

sim: ## Simulate clusters on all processors for HOURS hours (default 1)
	@scripts/install-deps
	@scripts/build release raftkv-sim
	@status=0; \
	  run() { hours=$$(awk "BEGIN { print $(or $(HOURS),1) * $$1 }"); shift; \
	    build/release/bin/raftkv-sim --hours "$$hours" --jobs 0 --keep-going "$$@" || status=$$?; }; \
	  run 1/8 --bad-days --sick-members --filling-disks --with lost-tail membership; \
	  run 1/8 --bad-days; run 1/8 --bad-days --sites; run 1/8 --old-copies; run 2/8 --shrink; \
	  run 1/8 --sick-members; run 1/8 --filling-disks; \
	  exit $$status

compare: ## Send random calls to many set-ups and to etcd, until answers differ: make compare [SEED=n] [CALLS=1000000] [ETCD=program]
	@scripts/install-deps --e2e
	@scripts/build release raftkvd
	@cd tests/e2e && exec /usr/bin/python3 -B -m compare $(if $(SEED),--seed '$(SEED)') $(if $(CALLS),--calls '$(CALLS)') \
	  $(if $(STEPS),--steps '$(STEPS)') $(if $(ETCD),--etcd '$(if $(findstring /,$(ETCD)),$(abspath $(ETCD)),$(ETCD))')

fuzz: ## Install clang, and fuzz every decoder for a minute: make fuzz [SECONDS=60] [TARGET=name]
	@scripts/install-deps --fuzz
	@scripts/fuzz $(or $(SECONDS),60) $(TARGET)

soak: build ## Run the long tests (minutes, gigabytes); or a cluster under load and faults, with plots: make soak [HOURS=n]
	@RAFTKV_SOAK_HOURS=$(HOURS) scripts/soak $(if $(HOURS),test_hours.py)

test-power: ## Cut the power under a real kernel in QEMU, and try a memory limit in a real cgroup there [CUTS=100]
	@scripts/install-deps --power
	@scripts/fetch-kernel
	@scripts/build release raftkvd raftkvctl raftkv-dump raftkv-bench raftkv-powercut
	@RAFTKV_CUTS=$(CUTS) /usr/bin/python3 -B -m pytest -q -s -p no:cacheprovider tests/powercut/real_kernel

test-upgrades: build ## Compile every release, and upgrade a cluster from each (make test-e2e takes only the last)
	@scripts/install-deps --e2e
	@RAFTKV_ALL_RELEASES=1 scripts/test release -R 'e2e_upgrade|e2e_old_clusters|e2e_histories'

asan: ## Build and test with AddressSanitizer and UndefinedBehaviorSanitizer
tsan: ## Build and test with ThreadSanitizer
asan tsan:
	@scripts/install-deps --e2e --ecosystem --sanitizers
	@scripts/build $@
	@scripts/test $@

##@ Tests on other platforms, and with other software
.PHONY: test-distros test-dist test-conda test-arm64 test-packaging test-docker test-helm test-kubernetes test-etcd

test-distros: ## As root: try make run, make test and the packages on a fresh Debian 12 and 13 (hours) [RELEASES=trixie] [PARTS=run,test]
	@scripts/install-deps --distros
	@$(if $(RELEASES),RAFTKV_RELEASES='$(RELEASES)') tests/distros/run $$(tr , ' ' <<<'$(PARTS)')

test-dist: dist ## Use the archive of make dist in a root that has only glibc 2.34 and a shell; needs bubblewrap
	@scripts/conda-env --shell
	@cd tests/e2e && ../../build/conda-clients/bin/python3 -B -m pytest -q platforms/test_dist.py

test-conda test-arm64: export RAFTKV_LIBRARIES = system
test-conda: ## On Debian: make test with conda-forge's libraries; then that build and Debian's share directories and a cluster
	@RAFTKV_LIBRARIES=conda scripts/test-tiers test
	@scripts/install-deps --test
	@scripts/build release raftkvd raftkvctl raftkv-dump raftkv-check
	@cd tests/e2e && /usr/bin/python3 -B -m pytest -q platforms/test_other_builds.py -k conda
	@cd tests/e2e && RAFTKV_WRITER="$(CURDIR)/build/conda/bin/raftkvd" /usr/bin/python3 -B -m pytest -q salvage/test_salvage_sweep.py -k node

test-arm64: arm64 ## Under qemu-user: the store's tests, crashes, and directories and a cluster shared with x86-64
	@scripts/build arm64 common_test store_test store_threads_test
	@scripts/test arm64 -L '^(common|store|store_threads)_test$$'
	@scripts/build release raftkvd raftkvctl raftkv-dump raftkv-check
	@cd tests/e2e && /usr/bin/python3 -B -m pytest -q platforms/test_other_builds.py -k arm64

test-packaging: ## Try make install as an ordinary user from a clone and from an archive, the packages, and loading the image
	@scripts/install-deps --packaging
	@scripts/build release packaged
	@cd tests/e2e && /usr/bin/python3 -B -m pytest -q packaging

test-docker: $(if $(IMAGE),,image) ## Run the image and compose.yaml on real Docker, in QEMU [BUILD=release] [IMAGE=archive]
	@scripts/install-deps --docker
	@scripts/fetch-kernel
	@/usr/bin/python3 -B -m pytest -q -s tests/docker

test-helm: ## As root: install the Helm chart into a real API server, and run its pods through scaling, losses and upgrades
	@scripts/install-deps --helm
	@tests/helm/install-tools
	@scripts/build release raftkvd raftkvctl
	@tests/helm/run

test-kubernetes: ## Inspect and repair a cluster under a real API server, and compare decoded objects with kubectl's
	@scripts/install-deps --kubernetes
	@tests/helm/install-tools
	@scripts/build release raftkvd raftkvctl raftkv-dump
	@/usr/bin/python3 -B -m pytest -q tests/kubernetes

test-etcd: ## Build etcd's own end-to-end tests from Debian's packages, and run them against raftkv [ONLY=regex]
	@scripts/install-deps --etcd-suite
	@scripts/build release raftkvd
	@tests/etcd_suite/run "$$ONLY"
