# Where the binary comes from: the sources (build) or `make release` (release).
ARG FROM=build

# Build: a static binary, with the module cache kept between builds.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
# Behind a proxy: --build-arg GOPROXY=… or HTTPS_PROXY=…, and --secret id=build_ca,src=ca.pem if it intercepts TLS.
ARG GOPROXY
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=secret,id=build_ca,target=/etc/ssl/certs/build_ca.pem \
    go mod download
COPY . .
ARG VERSION= COMMIT=
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${VERSION} -X main.commit=${COMMIT}" -o /out/ ./cmd/hydrastore && \
    mkdir -p /out/data

# Release: the binary that scripts/release built. Needs no base image.
FROM scratch AS release
COPY dist/image /out

# Run: only the binary, as an unprivileged user. It contains the root certificates for outgoing TLS.
FROM ${FROM} AS binary
FROM scratch
COPY --from=binary /out/hydrastore /usr/bin/hydrastore
COPY --from=binary --chown=65532:65532 /out/data /var/lib/hydrastore
USER 65532:65532
ENV HYDRASTORE_NODE_DATA_DIR=/var/lib/hydrastore
VOLUME /var/lib/hydrastore
# API, peers, gossip (TCP and UDP), Redis protocol
EXPOSE 8700 8701 8702 8702/udp 8703
# SIGTERM drains the node; see docs/membership.md.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=2s --timeout=2s --start-period=30s --retries=3 CMD ["/usr/bin/hydrastore", "health"]
ENTRYPOINT ["/usr/bin/hydrastore"]
CMD ["server"]
