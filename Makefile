# Every target is idempotent and reuses what is already installed. `make help` lists the targets.
PYTHON ?= python3
APP ?=
ARGS ?=
BASE ?=
IMAGE ?= iarnet:latest
PREFIX ?= /usr/local
PROVIDER ?= docker
GROUP =
RUN = DOCKER_HOST="$$($(PYTHON) tools/setup/machine.py host)" .venv/bin/python -m
QUICKSTART_docker = workers.process.quickstart
QUICKSTART_kubernetes = tools.cluster.kubernetes

$(if $(GROUP),$(if $(filter journeys,$(MAKECMDGOALS)),,$(error GROUP applies only to `make journeys`)))

.DEFAULT_GOAL := help
.PHONY: help venv runtime machine machine-down check protos bench chaos fuzz up down cluster cluster-down clean
.PHONY: docs openapi web web-optional web-types sdk build docker-build release install
.PHONY: api-check api-baseline test test-system journeys test-slow test-release durations
# The virtual environment and the images build in parallel.
MAKEFLAGS += --jobs=2

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1|/p' $(MAKEFILE_LIST) | awk -F'|' '{ printf "make %-13s %s\n", $$1, $$2 }'

venv: ## create the virtual environment from requirements.lock
	@$(PYTHON) tools/setup/virtualenv.py

# What a node needs, without the development tools.
runtime:
	@$(PYTHON) tools/setup/virtualenv.py --runtime

machine: ## provide a Docker engine and base images
	@$(PYTHON) tools/setup/machine.py all

machine-down: ## stop the Docker engine that `make machine` started
	@$(PYTHON) tools/setup/machine.py engine-down

check: venv ## run the linters, type checkers, import rules and the console's unit tests
	@$(PYTHON) tools/setup/verify.py check

protos: venv ## regenerate iarnet/rpc from proto/
	@.venv/bin/python -m grpc_tools.protoc -I iarnet/rpc=proto --python_out=. --pyi_out=. proto/*.proto
	@.venv/bin/python -m grpc_tools.protoc -I iarnet/rpc=proto --grpc_python_out=. proto/analysis.proto

web: ## build the web console into api/console/static
	@$(PYTHON) tools/setup/console.py build

# A node is useful without its console, for example where Node.js is missing.
web-optional:
	@$(PYTHON) tools/setup/console.py build || echo "Continuing without the web console; \`make web\` builds it."

openapi: venv ## rewrite docs/schemas/openapi.json, schema.graphql and the CLI's types from the routes
	@.venv/bin/python -m api.openapi docs/schemas/openapi.json
	@.venv/bin/python tools/setup/client_types.py docs/schemas/openapi.json iarnet/cli/rest
	@.venv/bin/python -m api.graphql docs/schemas/schema.graphql
	@.venv/bin/python -m iarnet.analysis.declarations.schema docs/schemas/iarnet.schema.json

web-types: openapi ## the same, then regenerate web/src/api/schema.d.ts from it
	@$(PYTHON) tools/setup/console.py types

docs: venv ## build the documentation site in build/site
	@.venv/bin/mkdocs build

sdk: ## generate the client libraries in sdk/ (ARGS="python typescript go")
	@$(PYTHON) tools/setup/sdks.py $(ARGS)

api-check: ## find breaking changes in the OpenAPI document and the protos (BASE=<git ref>)
	@$(PYTHON) tools/setup/api_compatibility.py check $(BASE)

api-baseline: ## make the current API the baseline of api-check
	@$(PYTHON) tools/setup/api_compatibility.py baseline

test: ## run the linters, and the tests that need only Python and Node.js (ARGS="-k word")
	@$(PYTHON) tools/setup/verify.py test $(ARGS)

test-system: ## test the main paths on Docker, PostgreSQL and Chromium (needs root)
	@$(PYTHON) tools/setup/verify.py system $(ARGS)

journeys: ## follow users across features: the core group and one other, or GROUP=name or GROUP=all (needs root)
	@$(PYTHON) tools/setup/verify.py journeys "--group=$(GROUP)" $(ARGS)

test-slow: ## test each remaining fault once on real parts; ARGS=data selects a domain (needs root)
	@$(PYTHON) tools/setup/verify.py slow $(ARGS)

test-release: ## test packaging, third-party programs and repetitions, and run all journeys (needs root)
	@$(PYTHON) tools/setup/verify.py release $(ARGS)

durations: venv ## copy the times that the last runs measured to tests/durations.json
	@.venv/bin/python -m pytest --quiet --update-durations

bench: venv machine ## run the benchmarks (ARGS="throughput")
	@.venv/bin/python -m tools.bench $(ARGS)

chaos: venv machine ## kill node and Temporal 1,000 times while deployments run (ARGS="60 --scenario servers")
	@DOCKER_HOST="$$($(PYTHON) tools/setup/machine.py host)" .venv/bin/python -m tools.chaos $(ARGS)

fuzz: venv ## analyze mutated repositories for a minute, or ARGS=SECONDS
	@.venv/bin/python -m tools.chaos.fuzzing $(ARGS)

up: runtime machine web-optional ## start IARNet, and deploy APP=<git url> when given; PROVIDER=kubernetes deploys the shop to a cluster
	@$(RUN) $(or $(QUICKSTART_$(PROVIDER)),$(error PROVIDER must be docker or kubernetes)) up $(APP)

down: runtime ## stop what `make up` started
	@$(RUN) $(QUICKSTART_kubernetes) down; status=$$?; $(RUN) $(QUICKSTART_docker) down && exit $$status

cluster: venv machine web-optional ## start three nodes on this machine, and deploy the shop across them (needs root)
	@$(PYTHON) tools/setup/machine.py cluster
	@DOCKER_HOST="$$($(PYTHON) tools/setup/machine.py host)" .venv/bin/python -m tools.cluster up

cluster-down: venv ## remove what `make cluster` started, with its data
	@.venv/bin/python -m tools.cluster down

build: ## build the wheels of the node and the client in dist/
	@$(PYTHON) tools/setup/distribution.py build

docker-build: ## build the container image (IMAGE=iarnet:latest)
	@$(PYTHON) tools/setup/distribution.py image "$(IMAGE)"

release: ## build the wheels, the image and the chart in dist/release, with checksums and a bill of materials
	@host="$$($(PYTHON) tools/setup/machine.py host)" && DOCKER_HOST="$$host" $(PYTHON) tools/setup/distribution.py release

install: ## install the program and a systemd unit (PREFIX=/usr/local)
	@$(PYTHON) tools/setup/distribution.py install "$(PREFIX)"

clean: ## remove the virtual environment and caches from this directory
	@rm -rf .venv .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache build dist
	@rm -rf web/node_modules api/console/static
