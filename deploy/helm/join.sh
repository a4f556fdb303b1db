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
        # 3 is no answer. A node that refuses the API token does run.
        [ $status = 3 ] || is_alone=false
    done

    if ! is_bootstrap; then
        echo "waiting for one of the pods 0, 1 and 2 that has data. Only if all data is lost, let pod 0 begin a new cluster: $HOW_TO_BOOTSTRAP"
    elif [ "${POD_NAME##*-}" = 0 ] && $is_alone; then
        echo "beginning a new cluster"
        [ -z "$SOURCE" ] || exec plimsoll restore "$SOURCE" ${BACKUP:+--backup "$BACKUP"}
        exit 0
    else
        echo "waiting until pod 0 has begun the cluster"
    fi
    sleep 1
done
