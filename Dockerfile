# Builds an image with the static binary, CA certificates and an empty data directory. BuildKit is not required.
#
# Build arguments:
#   GO_IMAGE   a Debian image with Go, gcc and CA certificates (scripts/images.sh updates the pinned digest)
#   VERSION    the version to report (default: the tag or commit, which ignores uncommitted changes)
ARG GO_IMAGE=golang:1.26.11-bookworm@sha256:dc40a13b61304647ed7e5d581d246b86413dfc29d63c6d018310feb93cd98fc0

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
# Docker's default PATH plus /, so that `docker exec CONTAINER gossip-price status` works.
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/
WORKDIR /data
EXPOSE 8000 9000
# Older Compose files start no node until the bootstrap node is healthy, so the first check must come soon.
HEALTHCHECK --interval=5s --timeout=3s --start-period=15s --retries=3 CMD ["/gossip-price", "healthcheck"]
ENTRYPOINT ["/gossip-price"]
