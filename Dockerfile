# Builds an image with the static binary, CA certificates and an empty data directory. BuildKit is not required.
#
# Build arguments:
#   GO_IMAGE   a Debian image with Go, gcc and CA certificates (scripts/images.sh updates the pinned digest)
#   VERSION    the version to report (default: the tag or commit, which ignores uncommitted changes)
ARG GO_IMAGE=golang:1.26.9-bookworm@sha256:d9c68c2c51161e12fd77e4c6320687c9cd86e1af1e3ad6e6cd63ff970641453c

FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=
# cgo enables libsecp256k1, which is faster than the pure Go fallback. The netgo and osusergo tags allow a fully
# static link. The version is passed explicitly because the build context contains only part of .git.
RUN VERSION=${VERSION:-$(sh scripts/version.sh)} \
 && CGO_ENABLED=1 go build -buildvcs=false -trimpath -tags netgo,osusergo \
      -ldflags "-linkmode external -extldflags -static -s -w -X main.stamped=${VERSION}" \
      -o /out/gossip-price ./cmd/gossip-price \
 && mkdir /out/data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /out/gossip-price /gossip-price
# A new named volume inherits the owner of the directory it is mounted on.
COPY --from=build --chown=10001:10001 /out/data /data
USER 10001:10001
ENV GP_DATADIR=/data
WORKDIR /data
EXPOSE 8000 9000
HEALTHCHECK --interval=5s --timeout=3s --start-period=15s --retries=3 CMD ["/gossip-price", "healthcheck"]
ENTRYPOINT ["/gossip-price"]
