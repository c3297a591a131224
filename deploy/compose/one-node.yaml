# One Holdfast host. See docs/operations/install.md.
#   docker compose -f one-node.yaml up -d
#   docker compose -f one-node.yaml exec holdfast cat /data/credentials.toml /data/setup-link
services:
  holdfast:
    image: holdfast:0.4.0
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # Without these two, the server generates the root key.
      HOLDFAST_ACCESS_KEY: ${HOLDFAST_ACCESS_KEY:-}
      HOLDFAST_SECRET_KEY: ${HOLDFAST_SECRET_KEY:-}
      HOLDFAST_PUBLIC_URL: ${HOLDFAST_PUBLIC_URL:-http://127.0.0.1:9000}
      # The search index and previews are in /data/cache. See docs/operations/search.md.
      HOLDFAST_SEARCH_ENGINE: ${HOLDFAST_SEARCH_ENGINE:-}
      HOLDFAST_SEARCH_URL: ${HOLDFAST_SEARCH_URL:-}
      HOLDFAST_SEARCH_USERNAME: ${HOLDFAST_SEARCH_USERNAME:-}
      HOLDFAST_SEARCH_PASSWORD: ${HOLDFAST_SEARCH_PASSWORD:-}
      HOLDFAST_PREVIEW_CACHE_SIZE: ${HOLDFAST_PREVIEW_CACHE_SIZE:-}
    # Only this machine can connect. Set up TLS before you remove "127.0.0.1:".
    ports:
      - 127.0.0.1:9000:9000 # S3
      - 127.0.0.1:9002:9002 # sync
      - 127.0.0.1:9002:9002/udp
      - 127.0.0.1:9003:9003 # web app and WebDAV
    volumes:
      - data:/data

volumes:
  data:
