# From the root of the repository: docker build --file deploy/Dockerfile --tag vivarium:0.5.0 .
# With --target sim it makes the image of the simulator instead.
# All stages are of one Debian release, because the programs link to its C library.
FROM rust:1.100.1-bookworm AS build
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    cargo build --locked --profile dist --package vivarium-server \
    && install -D target/dist/vivarium /out/vivarium \
    && python3 deploy/notices.py /out/doc \
    && mkdir /out/data

FROM rust:1.100.1-bookworm AS build-sim
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target-sim \
    simtests/sim --version \
    && install -D --strip target-sim/sim/vivarium-sim /out/vivarium-sim \
    && python3 deploy/notices.py /out/doc

FROM gcr.io/distroless/cc-debian12:nonroot AS sim
LABEL org.opencontainers.image.title="Vivarium simulator" \
      org.opencontainers.image.description="Tests an application on a simulated Vivarium cluster under faults" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build-sim /out/vivarium-sim /usr/local/bin/vivarium-sim
COPY --from=build-sim /out/doc /usr/share/doc/vivarium
COPY LICENSE /usr/share/doc/vivarium/LICENSE
USER 65532:65532
WORKDIR /work
ENTRYPOINT ["/usr/local/bin/vivarium-sim"]
CMD ["--help"]

# pg_dump reads servers of its own version and older ones.
FROM postgres:18-bookworm AS postgres
COPY deploy/postgres-client.sh /
RUN /postgres-client.sh "/usr/lib/postgresql/$PG_MAJOR/bin" /out

FROM gcr.io/distroless/cc-debian12:nonroot AS server
LABEL org.opencontainers.image.title="Vivarium" \
      org.opencontainers.image.description="A GraphQL-first, distributed database" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=postgres /out /
COPY --from=build /out/vivarium /usr/local/bin/vivarium
COPY --from=build /out/doc /usr/share/doc/vivarium
COPY LICENSE /usr/share/doc/vivarium/LICENSE
# A new volume takes its owner from this folder.
COPY --from=build --chown=65532:65532 /out/data /data
ENV VIVARIUM_DATA=/data \
    VIVARIUM_LISTEN=0.0.0.0:4000 \
    VIVARIUM_DEMO_WITH_KEY=1
USER 65532:65532
VOLUME ["/data"]
EXPOSE 4000 4100
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/usr/local/bin/vivarium", "status", "--ready"]
ENTRYPOINT ["/usr/local/bin/vivarium"]
CMD ["serve"]
