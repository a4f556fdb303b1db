# Three regions on one machine, with TLS between the nodes and a ledger. In this folder:
#
#   docker compose up --detach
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

x-settings: &settings
  PLIMSOLL_CONFIG: /etc/plimsoll/tokens.toml
  PLIMSOLL_TLS: /etc/plimsoll/tls
  PLIMSOLL_PEER_LISTEN: 0.0.0.0:7172
  PLIMSOLL_SEED: eu:7172,us:7172,ap:7172
  # No load balancer has to notice that a node stops.
  PLIMSOLL_DRAIN_S: "0"

services:
  # Creates a CA, a certificate for each node, and API tokens. Later runs keep what is there.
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
            rm -rf new
            plimsoll tls ca --out new/ca
            for file in token backup-token; do
                od -An -N32 -tx1 /dev/urandom | tr -d ' \n' > "new/$$file"
            done
            mv new cluster
        fi
        for node in eu us ap; do
            cd "/nodes/$$node"
            [ ! -e tokens.toml ] || continue
            rm -rf tls
            plimsoll tls node --ca /setup/cluster/ca --out tls --host "$$node" --days 3650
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
      PLIMSOLL_ADVERTISE: eu:7172
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7171
    ports: ["127.0.0.1:7171:7171"]
    volumes: ["eu-data:/var/lib/plimsoll", "eu-config:/etc/plimsoll:ro"]

  us:
    <<: *node
    environment:
      <<: *settings
      PLIMSOLL_REGION: us
      PLIMSOLL_ADVERTISE: us:7172
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7181
    ports: ["127.0.0.1:7181:7171"]
    volumes: ["us-data:/var/lib/plimsoll", "us-config:/etc/plimsoll:ro"]

  ap:
    <<: *node
    environment:
      <<: *settings
      PLIMSOLL_REGION: ap
      PLIMSOLL_ADVERTISE: ap:7172
      PLIMSOLL_ADVERTISE_HTTP: 127.0.0.1:7191
    ports: ["127.0.0.1:7191:7171"]
    volumes: ["ap-data:/var/lib/plimsoll", "ap-config:/etc/plimsoll:ro"]

  # Forms the ledger as soon as the three nodes have found each other. Later runs change nothing.
  ledger:
    <<: *container
    cap_drop: [ALL]
    depends_on:
      eu: {condition: service_started}
      us: {condition: service_started}
      ap: {condition: service_started}
    environment:
      PLIMSOLL_URL: http://eu:7171
    volumes: ["eu-config:/etc/plimsoll:ro"]
    entrypoint: [tini, --, sh, -euc]
    command:
      - |
        PLIMSOLL_TOKEN=$$(cat /etc/plimsoll/token)
        export PLIMSOLL_TOKEN
        for _ in $$(seq 60); do
            if answer=$$(plimsoll ledger init 2>&1); then
                echo "$$answer"
                exit
            fi
            case $$answer in
                *problem:ledger-formed*) echo "the cluster already has a ledger"; exit ;;
            esac
            echo "$$answer" >&2
            sleep 2
        done
        exit 1

volumes:
  setup:
  eu-config:
  us-config:
  ap-config:
  eu-data:
  us-data:
  ap-data:
