# The two commands that need nothing but Go: `make dev` and `make test`.
.DEFAULT_GOAL := help
VERSION = $$(scripts/version 2>/dev/null)
COMMIT = $$(git rev-parse HEAD 2>/dev/null)

.PHONY: help build dev test race e2e bench fuzz lint generate check-generated ci image release up down clean

# What the targets do.
help:
	@awk '/^# /{text=substr($$0,3)} /^[a-z0-9-]+:/{sub(":.*","");printf "%-16s %s\n",$$0,text} !/^# /{text=""}' Makefile

# bin/hydrastore, static.
build:
	CGO_ENABLED=0 go build -trimpath -o bin/hydrastore ./cmd/hydrastore

# A cluster of three nodes in one process, on 127.0.0.1:8700, 8710 and 8720, until Ctrl-C.
dev:
	go run ./cmd/hydrastore dev

# The tests that need nothing but Go.
test:
	go test ./...

# The same with the race detector.
race:
	go test -race ./...

# The real binary from outside; what it needs must be there (scripts/ci-deps installs it).
e2e:
	go test -tags integration -v ./e2e/...

# Go benchmarks with their figures. Takes minutes; wants an idle machine.
bench:
	go test -run '^$$' -bench . -benchmem -timeout 60m ./...

# Every fuzz target on FUZZCOUNT inputs (default 20000).
fuzz:
	scripts/fuzz

# Static checks.
lint:
	scripts/lint

# Writes generated code anew (protobuf, OpenAPI), with pinned tools.
generate:
	scripts/generate

# Fails when generated code is not what the sources give.
check-generated:
	scripts/check-generated

# All that must be green before a change goes in.
ci:
	.ci/run

# The container image.
image:
	DOCKER_BUILDKIT=1 docker build --build-arg VERSION="$(VERSION)" --build-arg COMMIT="$(COMMIT)" --build-arg GOPROXY -t hydrastore .

# Archives, Debian packages and checksums in dist, and the image hydrastore:VERSION where Docker is there.
release:
	scripts/release

# Three containers and HAProxy on 127.0.0.1:8690; prints where the admin's password is.
up:
	VERSION="$(VERSION)" COMMIT="$(COMMIT)" scripts/compose up --build --detach --wait
	@echo "Ready on http://127.0.0.1:8690. The user is admin, the password is in the file .env"

# Stops them. The data stay in volumes (docker compose down --volumes removes them).
down:
	scripts/compose down

# Removes what the targets above made here, not the volumes.
clean:
	rm -rf bin dist
