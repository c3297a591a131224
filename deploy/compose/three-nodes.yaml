# A cluster of three Holdfast hosts on one machine. See docs/operations/install.md.
#   (umask 077; echo "HOLDFAST_CLUSTER_SECRET=$(openssl rand -hex 32)" >> .env)
#   docker compose -f three-nodes.yaml up -d
#   docker compose -f three-nodes.yaml exec holdfast1 cat /data/credentials.toml /data/setup-link
x-host: &host
  image: holdfast:0.4.0
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    HOLDFAST_ROLES: meta,storage,gateway
    HOLDFAST_LISTEN: 0.0.0.0:7400
    HOLDFAST_MEMBERS: holdfast1:7400,holdfast2:7400,holdfast3:7400
    HOLDFAST_DEVICES: /data/devices/1,/data/devices/2
    HOLDFAST_CLUSTER_SECRET: ${HOLDFAST_CLUSTER_SECRET:?set it to the output of openssl rand -hex 32}
    # Without these two, holdfast1 generates the root key.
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
services:
  holdfast1:
    <<: *host
    hostname: holdfast1
    ports:
      - 127.0.0.1:9000:9000
      - 127.0.0.1:9002:9002
      - 127.0.0.1:9002:9002/udp
      - 127.0.0.1:9003:9003
    volumes:
      - data1:/data
  holdfast2:
    <<: *host
    hostname: holdfast2
    ports:
      - 127.0.0.1:9010:9000
      - 127.0.0.1:9012:9002
      - 127.0.0.1:9012:9002/udp
      - 127.0.0.1:9013:9003
    volumes:
      - data2:/data
  holdfast3:
    <<: *host
    hostname: holdfast3
    ports:
      - 127.0.0.1:9020:9000
      - 127.0.0.1:9022:9002
      - 127.0.0.1:9022:9002/udp
      - 127.0.0.1:9023:9003
    volumes:
      - data3:/data

volumes:
  data1:
  data2:
  data3:
