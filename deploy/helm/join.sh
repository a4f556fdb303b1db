#!/bin/sh
# Runs before each node, and ends when the node can start without beginning a second cluster.

# Succeeds only if there is a store, as the backup does not exist. What an interrupted restore has left is no store.
if plimsoll restore /no/backup --if-empty 2> /dev/null; then
    exit 0
fi

is_bootstrap() {
    [ -e /etc/plimsoll/bootstrap/allow ]
}

echo "this pod has no data: looking for a running cluster"
while true; do
    is_alone=true
    refusing=
    # One by one: of several URLs, a command can pass over a node that is not ready.
    for seed in $SEEDS; do
        [ "${seed%%.*}" != "$POD_NAME" ] || continue
        ledger=$(plimsoll --url "https://$seed:7171" --output json ledger status)
        status=$?
        # Once the cluster is formed, a node without a ledger has lost its data, too.
        if [ $status = 0 ] && { is_bootstrap || echo "$ledger" | grep -q '"id":"'; }; then
            echo "joining the cluster of $seed"
            exit 0
        fi
        [ $status != 2 ] || refusing=$seed
        # 3 is no answer, or a temporary error such as 429, 500 or 503. Any other result counts as a node that runs.
        [ $status = 3 ] || is_alone=false
    done

    # The token is read only when the container starts, and the kubelet restarts one that fails.
    if [ -n "$refusing" ]; then
        echo "$refusing has refused the API token: the key 'admin' of the Secret must be a token of the nodes with the scope admin"
        exit 2
    fi

    if ! is_bootstrap; then
        echo "waiting for one of the pods 0, 1 and 2 that has data. If none has any, see 'Bootstrap by hand' in docs/operate/kubernetes.md"
    elif [ "${POD_NAME##*-}" = 0 ] && $is_alone; then
        echo "beginning a new cluster"
        [ -z "$SOURCE" ] || exec plimsoll restore "$SOURCE" ${BACKUP:+--backup "$BACKUP"}
        exit 0
    else
        echo "waiting until pod 0 has begun the cluster"
    fi
    sleep 1
done
