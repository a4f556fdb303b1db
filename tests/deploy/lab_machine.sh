#!/bin/sh
# The first process of a machine of lab.py. It runs in the machine's folder, and passes its arguments to the kubelet.
set -eu
[ $$ = 1 ] || { echo "this script needs its own namespaces for processes and mounts: lab.py starts it" >&2; exit 2; }

mount --make-rshared /
mount -t tmpfs none /run
mount --bind lib /var/lib
mount --bind log /var/log

# A kubelet sets these for the whole kernel, so it gets copies.
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    [ -e "/proc/sys/$setting" ] || continue
    cat "/proc/sys/$setting" >"/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
done

containerd --config containerd.toml &
until ctr version >/dev/null 2>&1; do
    kill -0 $!
    sleep 1
done

if [ ! -e runs-containers ]; then
    for image in ../images/*.tar; do
        ctr --namespace k8s.io images import "$image"
    done
    ctr --namespace k8s.io run --rm lab.invalid/pause:test "probe-${PWD##*/}" sleep 0
    touch runs-containers
fi

kubelet --config kubelet.yaml --kubeconfig ../kubeconfig "$@" &
wait
