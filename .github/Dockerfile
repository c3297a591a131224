# The system that the hosted workflows test on. The Makefile installs everything else.
FROM rust:1.100-bookworm
COPY --from=mambaorg/micromamba:2.3.3 /bin/micromamba /usr/local/bin/
# The checkout belongs to the runner's user, and the tests run as root.
RUN git config --system safe.directory '*'
# Nothing is built twice, so the state for incremental builds would only fill the disk.
ENV CI=true CARGO_INCREMENTAL=0
WORKDIR /holdfast
