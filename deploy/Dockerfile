# The server with the programs for search and previews. Load the image from `make dist` first. See docs/operations/search.md.
#   docker build -t holdfast-full:0.4.0 - < deploy/Dockerfile
ARG HOLDFAST_IMAGE=holdfast:0.4.0
FROM ${HOLDFAST_IMAGE} AS server

FROM docker.io/library/debian:13-slim
# LibreOffice needs an entry for its user in /etc/passwd.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates poppler-utils poppler-data libheif-examples librsvg2-bin ffmpeg \
        libheif-plugin-libde265 libheif-plugin-dav1d \
        tesseract-ocr libreoffice-writer-nogui libreoffice-calc-nogui libreoffice-impress-nogui fonts-liberation fonts-noto-cjk \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 holdfast \
    && useradd --uid 10001 --gid 10001 --home-dir /data holdfast \
    && install -d -o holdfast -g holdfast /data
# The two scripts let the health checks of a Compose file for MinIO work.
COPY --from=server /usr/bin/holdfast /usr/bin/mc /usr/bin/curl /usr/bin/
COPY --from=server /usr/share/doc/holdfast /usr/share/doc/holdfast

# The same settings as in image.json.
USER 10001:10001
ENV HOLDFAST_DATA=/data HOLDFAST_OPERATOR=/data \
    HOLDFAST_S3=0.0.0.0:9000 HOLDFAST_METRICS=0.0.0.0:9001 HOLDFAST_SYNC=0.0.0.0:9002 HOLDFAST_WEB=0.0.0.0:9003
EXPOSE 9000 9001 9002 9002/udp 9003
VOLUME /data
HEALTHCHECK --interval=10s --timeout=8s --start-period=120s --retries=3 CMD ["holdfast", "ready"]
ENTRYPOINT ["holdfast"]
CMD ["server", "--env"]
