# Three regions on one machine, with TLS between the nodes and a ledger. In this folder:
#
#   docker compose up --build --wait
#
# docs/operate/install.md says how to use them.

name: plimsoll

x-container: &container
  build:
    context: ../..
    dockerfile: deploy/container/Containerfile
  read_only: true
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  cap_drop: [ALL]
  restart: unless-stopped
  # Longer than drain_s and shutdown_grace_s together.
  stop_grace_period: 70s
  depends_on:
    setup:
      condition: service_completed_successfully
  # Healthy while the node takes writes. The image has no curl.
  healthcheck:
    test:
      - CMD
      - bash
      - -ec
      - |
        exec 3<> /dev/tcp/127.0.0.1/7171
        printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
        grep '"ready":true' <&3
    interval: 2s
    timeout: 10s
    retries: 15
    start_period: 5m

x-settings: &settings
  PLIMSOLL_CONFIG: /etc/plimsoll/tokens.toml
  PLIMSOLL_CLUSTER_KEY_FILE: /etc/plimsoll/cluster.key
  PLIMSOLL_SEED: eu,us,ap
  # No load balancer has to notice that a node stops.
  PLIMSOLL_DRAIN_S: "0"

services:
  # Creates the cluster key and API tokens. Later runs keep what is there.
  setup:
    <<: *container
    # New volumes belong to root.
    user: "0:0"
    network_mode: none
    volumes: ["setup:/setup", "eu-config:/nodes/eu", "us-config:/nodes/us", "ap-config:/nodes/ap"]
    entrypoint: [tini, --, sh, -euc]
    command:
      - |
        umask 077
        cd /setup
        if [ ! -d cluster ]; then
            mkdir -p new
            for file in token backup-token; do
                od -An -N32 -tx1 /dev/urandom | tr -d ' \n' > "new/$$file"
            done
            mv new cluster
        fi
        [ -e cluster/cluster.key ] || plimsoll cluster key --out cluster/cluster.key
        for node in eu us ap; do
            cd "/nodes/$$node"
            [ -s cluster.key ] || install -m 600 -o 10001 -g 10001 /setup/cluster/cluster.key .
            [ ! -e tokens.toml ] || continue
            cp /setup/cluster/token /setup/cluster/backup-token .
            cat > tokens.new <<END
        [[tokens]]
        tenant = "acme"
        secret = "$$(cat token)"
        scopes = ["read", "write", "admin"]

        [[tokens]]
        tenant = "operators"
        secret = "$$(cat backup-token)"
        scopes = ["backup"]
        END
            chown -R 10001:10001 .
            mv tokens.new tokens.toml
        done

  eu:
    <<: *node
    environment:
      <<: *settings
      PLIMSOLL_REGION: eu
      PLIMSOLL_ADVERTISE: eu
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7171
    ports: ["127.0.0.1:7171:7171"]
    volumes: ["eu-data:/var/lib/plimsoll", "eu-config:/etc/plimsoll:ro"]

  us:
    <<: *node
    environment:
      <<: *settings
      PLIMSOLL_REGION: us
      PLIMSOLL_ADVERTISE: us
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7181
    ports: ["127.0.0.1:7181:7171"]
    volumes: ["us-data:/var/lib/plimsoll", "us-config:/etc/plimsoll:ro"]

  ap:
    <<: *node
    environment:
      <<: *settings
      PLIMSOLL_REGION: ap
      PLIMSOLL_ADVERTISE: ap
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7191
    ports: ["127.0.0.1:7191:7171"]
    volumes: ["ap-data:/var/lib/plimsoll", "ap-config:/etc/plimsoll:ro"]

  # Starts the cluster and its ledger, which needs all three nodes. Later runs change nothing.
  # It has no restart policy, so it does not run when a node restarts or the machine boots.
  ledger:
    <<: *container
    cap_drop: [ALL]
    depends_on:
      eu: {condition: service_started}
      us: {condition: service_started}
      ap: {condition: service_started}
    environment:
      PLIMSOLL_URL: http://eu:7171
      PLIMSOLL_TOKEN_FILE: /etc/plimsoll/token
    volumes: ["eu-config:/etc/plimsoll:ro"]
    entrypoint: [tini, --, sh, -euc]
    command:
      - |
        # On a busy machine, the nodes may not listen yet.
        for _ in 1 2 3 4; do
            plimsoll cluster init && exit
            sleep 2
        done
        exit 1

  # `up --wait` counts a service that ends as a failure, unless another service waits for its end.
  ready:
    <<: *container
    cap_drop: [ALL]
    network_mode: none
    depends_on:
      ledger: {condition: service_completed_successfully}
    entrypoint: [tini, --, sleep]
    command: [infinity]

volumes:
  setup:
  eu-config:
  us-config:
  ap-config:
  eu-data:
  us-data:
  ap-data:
