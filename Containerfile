# The manager's image: Debian's Python and the locked wheels in one layer, without a shell or a package manager.
# Nothing of the target architecture is executed, so cross-building needs no emulator. See docs/operate/install.md.
ARG BASE=debian:trixie-slim@sha256:3a39a0592364683e6bab97937b72cad5a8fa6dcbbee90edb3bb48c7f8e94f258

# Debian 12's podman and buildah do not set BUILDPLATFORM here, and would take a base that they cannot run.
FROM --platform=${BUILDPLATFORM:-local} $BASE AS build
ENV PIP_CONFIG_FILE=/run/secrets/pip.conf PIP_NO_CACHE_DIR=1 PIP_ROOT_USER_ACTION=ignore PYTHONHASHSEED=0 \
    SITE=/rootfs/usr/local/lib/python3.13/dist-packages
WORKDIR /src
RUN dpkg --add-architecture amd64 && dpkg --add-architecture arm64 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends openssl python3-pip
COPY requirements/build.txt .
RUN --mount=type=secret,id=pip.conf --mount=type=secret,id=ca.crt \
    pip install --no-deps --require-hashes --only-binary=:all: --target=/opt/build --requirement=build.txt

ARG TARGETARCH
COPY tools/release/rootfs.sh .
RUN sh rootfs.sh /rootfs "$TARGETARCH"

# The manager cannot cache bytecode on a read-only root. Hash-based bytecode does not depend on the time of the build.
ENV COMPILE="python3 -m compileall -q -s /rootfs -p / --invalidation-mode=unchecked-hash"
COPY requirements/runtime.txt .
RUN --mount=type=secret,id=pip.conf --mount=type=secret,id=ca.crt \
    machine=$(echo "$TARGETARCH" | sed 's/amd64/x86_64/; s/arm64/aarch64/') \
 && pip install --no-deps --require-hashes --only-binary=:all: --no-compile --target="$SITE" --requirement=runtime.txt \
      --platform="manylinux_2_28_$machine" --platform="manylinux2014_$machine" \
 && rm -rf "$SITE/bin" && $COMPILE "$SITE" /rootfs/usr/lib/python3.13

COPY pyproject.toml hatch_build.py README.md LICENSE ./
COPY manifests manifests
COPY servers servers
COPY fivespot fivespot
RUN PYTHONPATH=/opt/build python3 -m hatchling build --target=wheel \
 && pip install --no-deps --no-index --no-compile --target="$SITE" --find-links=dist fivespot \
 && mv "$SITE/bin" /rootfs/usr/local/bin && $COMPILE "$SITE/fivespot"

FROM scratch
ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="fivespot" \
      org.opencontainers.image.description="Gives and takes Cluster API machines on a schedule" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
ENV PATH=/usr/local/bin:/usr/bin PYTHONUTF8=1 PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1
USER 65534:65534
EXPOSE 8080 8081
ENTRYPOINT ["fivespot"]
CMD ["manager"]
COPY --from=build /rootfs /
