# `make dev` and `make test` need only Go.
.DEFAULT_GOAL := help
VERSION ?= $$(scripts/version 2>/dev/null)
COMMIT = $$(git rev-parse HEAD 2>/dev/null)

.PHONY: help build dev test race e2e bench fuzz lint generate check-generated ci image release up down clean

# List the targets.
help:
	@awk '/^# /{text=substr($$0,3)} /^[a-z0-9-]+:/{sub(":.*","");printf "%-16s %s\n",$$0,text} !/^# /{text=""}' Makefile

# Build the static binary bin/hydrastore.
build:
	CGO_ENABLED=0 go build -trimpath -o bin/hydrastore ./cmd/hydrastore

# Run three nodes in one process, on 127.0.0.1:8700, 8710 and 8720, until Ctrl-C.
dev:
	go run ./cmd/hydrastore dev

# Run the tests that need only Go.
test:
	go test ./...

# Run them with the race detector.
race:
	go test -race ./...

# Run the end-to-end tests (scripts/ci-deps installs their dependencies).
e2e:
	go test -tags integration -v ./e2e/...

# Run the Go benchmarks. Takes minutes and needs an idle machine.
bench:
	go test -run '^$$' -bench . -benchmem -timeout 60m ./...

# Run every fuzz target on FUZZCOUNT inputs (default 20000).
fuzz:
	scripts/fuzz

# Run the static checks.
lint:
	scripts/lint

# Regenerate code (protobuf, OpenAPI) with pinned tools.
generate:
	scripts/generate

# Fail if generated code is out of date.
check-generated:
	scripts/check-generated

# Run every check that must pass before a merge.
ci:
	.ci/run

# Build the container image.
image:
	DOCKER_BUILDKIT=1 docker build --build-arg VERSION="$(VERSION)" --build-arg COMMIT="$(COMMIT)" --build-arg GOPROXY -t hydrastore .

# Build archives, packages, the chart, SBOMs and checksums in dist, and the image if Docker is available.
release:
	scripts/release $(PLATFORMS)

# Start three containers and HAProxy on 127.0.0.1:8690.
up:
	VERSION="$(VERSION)" COMMIT="$(COMMIT)" scripts/compose up --build --detach --wait
	@echo "Ready on http://127.0.0.1:8690. The user is admin, the password is in the file .env"

# Stop the containers. The volumes are kept (docker compose down --volumes removes them).
down:
	scripts/compose down

# Remove the build output.
clean:
	rm -rf bin dist
