# Runs before each node while the value restore.source is set. PLIMSOLL_URL is pod 0.

if [ "${POD_NAME##*-}" != 0 ]; then
    # Empty nodes that do not meet pod 0 within two minutes would become a cluster of their own.
    until [ -d "$PLIMSOLL_DATA_DIR" ] || plimsoll members; do
        echo "waiting until pod 0 has restored the backup"
        sleep 1
    done
    exit 0
fi

# If pod 0 loses its volume later, it must join the running cluster instead of starting a second one from the backup.
echo "looking for a running cluster: before a restore, this is expected to fail"
plimsoll --url "$OTHER_SEEDS" members
case $? in
    0) echo "the cluster is running: the backup is not needed" ;;
    3) exec plimsoll restore "$SOURCE" ${BACKUP:+--backup "$BACKUP"} --data-dir "$PLIMSOLL_DATA_DIR" --if-empty ;;
    *) exit 1 ;;
esac
