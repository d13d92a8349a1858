# Every command sets itself up: .venv is made and filled when it is missing or its requirements have changed.
.DEFAULT_GOAL := help
.PHONY: help try demo test test-long test-untimed test-realtime test-release test-release-untimed test-release-realtime test-all test-tf test-esphome lint types generated docs format bench soak clean setup setup-dev setup-toolchain
.NOTPARALLEL:

export PATH := $(CURDIR)/.venv/bin:$(PATH)
# Container images often set this; each of the hundreds of Python processes that the tests start would then compile all modules.
unexport PYTHONDONTWRITEBYTECODE
FIRMWARE_C = $(shell find firmware -name '*.[ch]' -o -name '*.cpp')
# Neither checker follows a link that it finds in a folder, so the linked folders are named.
TYPED = gossamer $(addprefix gossamer/,codegen hil models twin_emu twin_sim) $(addprefix scripts/,check_extras.py check_packages.py demo.py install.py)
ESPHOME = firmware/port/esphome
# Files go to the workers in their own order: by the number of tests, those with a few heavy ones would come last.
WORKERS ?= auto
PYTEST_OPTIONS ?= -q -rfEs -n $(WORKERS) --dist loadfile --no-loadscope-reorder
TF_SEED ?= $(shell date +%Y%m%d)
TF_MODELS ?= 30
TF_TESTS = tests/models/test_keras_files.py tests/models/test_taken_keras.py tests/models/test_zoo.py::test_train_quantize_export tests/api/test_framework_to_board.py::test_keras
# REPORTS names a folder for JUnit files, and EXCEPT_PASSED such a file whose passed tests `make test` leaves out.
# ONLY='tests/fleet tests/docs' limits the long tests to these folders, and PART=1/2 to the first half of their files.
PART ?= 1/1
ONLY =
# pytest exits with 5 if it finds no test, and a folder need not have every kind of long ones.
CHOSEN = --part=$(PART) </dev/null $(if $(ONLY),$(ONLY) || [ $$? = 5 ])
pytest = -m pytest $(PYTEST_OPTIONS) $(if $(REPORTS),--junitxml=$(REPORTS)/$(1).xml)

help: ## Print what there is to make
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | while IFS="$$(printf '\t')" read -r name what; do \
		printf 'make %-12s %s\n' "$$name" "$$what"; done

# As on the documentation site, the starter gets a lamp, and a command that boards do not know until one is taught.
TOUR = --set 'fleet.actions=[{ pin = 4, on = "lights on", off = "lights off" }]' --set 'fleet.say={ abracadabra = [] }' \
	--set 'fleet.classes=["lights on", "lights off", "open the blinds", "abracadabra"]'

try: ## Teach three boards with your own voice, in a browser
	@scripts/setup cc
	@echo "try: building the firmware as WebAssembly, which takes a while the first time"
	@gossamer fleet try examples/start/words/words.toml $(TOUR) --live </dev/null

demo: setup ## Take one experiment from a simulation to emulated chips, int8 C and an Arduino library
	@python scripts/demo.py

test: setup-dev ## Run the quick tests
	python $(call pytest,quick) --quick $(if $(EXCEPT_PASSED),--except-passed=$(EXCEPT_PASSED)) </dev/null

test-long: test-untimed test-realtime ## Run the long tests of every change: sanitizers, emulators, containers, brokers

test-release: test-release-untimed test-release-realtime ## Run those of a release: exhaustive cases, other compilers, ESPHome

test-all: test test-long test-release ## Run all three

test-untimed: setup-toolchain
	python $(call pytest,long) -m 'long and not release and not realtime' $(CHOSEN)

test-release-untimed: setup-toolchain
	python $(call pytest,release-long) -m 'release and not realtime' $(CHOSEN)

# These need a machine that does nothing else.
test-realtime: setup-toolchain
	python $(call pytest,realtime) -m 'long and not release and realtime' $(CHOSEN)

test-release-realtime: setup-toolchain
	python $(call pytest,release-realtime) -m 'release and realtime' $(CHOSEN)

test-tf: ## Test what needs TensorFlow (2 GB in .venv-tf): train, quantize, and compare freshly converted models
	@scripts/setup tf
	.venv-tf/bin/python $(call pytest,tf) $(TF_TESTS) </dev/null
ifneq ($(TF_MODELS),0)
	@mkdir -p build
	.venv-tf/bin/python -m tests.tflite.tf_corpus --seed $(TF_SEED) --count $(TF_MODELS) --out build/corpus.zip </dev/null
	GOSSAMER_TF_CORPUS=build/corpus.zip .venv-tf/bin/python $(call pytest,corpus) tests/tflite/test_tf_corpus.py </dev/null
endif

test-esphome: setup-dev ## Test the ESPHome components with the oldest and the newest ESPHome
	@scripts/setup esphome
	python -m pytest $(PYTEST_OPTIONS) tests/esphome </dev/null

lint: setup-dev ## Check style, layout and layers, and that each included C file compiles alone
	ruff check
	ruff format --check
	lint-imports --no-cache --no-logo
	@echo clang-format; clang-format --dry-run -Werror $(FIRMWARE_C)
	scripts/check_parts

types: setup-dev ## Check types, and that the source has annotations
	ruff check --select ANN --ignore ANN401 $(TYPED) $(ESPHOME)/components
	ty check $(TYPED)
	ty check --python-platform win32 gossamer/system/windows.py
	ty check --python-version 3.11 --extra-search-path $(ESPHOME) $(ESPHOME)/components

generated: setup-dev ## Check that generated files are up to date
	python -m gossamer.codegen._tools.spec_headers --check
	python -m gossamer.codegen._tools.built_in_rules --check
	python -m gossamer.codegen._tools.vector_unit --check
	python -m gossamer.codegen._tools.operator_tables --check
	python -m gossamer.codegen._tools.source_lists --check
	python -m gossamer.fleet.protocol.line_header --check
	python -m gossamer.cli.reference --check

docs: ## Build the documentation site in build/docs/site; fail on a broken link
	@scripts/setup docs
	python scripts/docs.py </dev/null

format: setup-dev ## Lay out Python and C, and write generated files
	ruff check --fix --exit-zero
	ruff format
	python -m gossamer.codegen._tools.spec_headers
	python -m gossamer.codegen._tools.built_in_rules
	python -m gossamer.codegen._tools.vector_unit
	python -m gossamer.codegen._tools.operator_tables
	python -m gossamer.codegen._tools.source_lists
	python -m gossamer.fleet.protocol.line_header
	clang-format -i $(FIRMWARE_C)
	python -m gossamer.cli.reference

bench: setup ## Run the benchmarks
	@set -e; for file in benchmarks/*.py; do echo "$$file"; python "$$file" </dev/null; done

soak: setup ## Let emulated nodes run under faults for MINUTES (60), and watch memory, files and bits
	gossamer toolchain install </dev/null
	python scripts/soak.py --minutes $(or $(MINUTES),60) </dev/null

clean: ## Remove what make made; your runs stay
	rm -rf .venv .venv-tf .venv-esphome .venv-esphome-newest build dist runs/demo-* runs/demo.html runs/demo.log .pytest_cache .ruff_cache .hypothesis
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

setup:
	@scripts/setup base

setup-dev:
	@scripts/setup dev

setup-toolchain: setup-dev
	-gossamer toolchain install </dev/null
