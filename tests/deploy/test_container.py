"""Runs the last stage of the Containerfile without a container engine.

A throwaway copy of this machine stands in for the base image and for what apt installs, and the test's binary for the build stage.
"""

import json
import shutil
import signal

import pytest

from harness import BINARY, ROOT, TOKEN, TRANSITION, until
from machine import Machine, need

# Arguments: the image, the mount point of the container's root, the user, the volumes as folder:target:mode, and the command.
CONTAINER = """
image=$0 root=$1 user=$2 volumes=$3
shift 3
mount --rbind "$image" "$root"
for volume in $volumes; do
    IFS=: read -r folder target mode <<END
$volume
END
    mount --bind -o "$mode" "$folder" "$root$target"
done
for folder in "" /tmp /run; do mount -o remount,bind,ro "$root$folder"; done
exec chroot --userspec="$user" --groups= "$root" "$@"
"""


class Image:
    """Turns a machine into the image. Containers have a read-only root."""

    def __init__(self, machine):
        need("tini")
        self.machine = machine
        self.variables = {}
        self.settings = {}
        self.outside("mkdir container volumes")
        text = (ROOT / "deploy/container/Containerfile").read_text().replace("\\\n", "")
        for line in text.split("\nFROM ")[-1].splitlines()[1:]:
            instruction, _, rest = line.partition(" ")
            if instruction == "RUN" and not rest.startswith("apt-get update"):
                machine.run(rest)
            elif instruction == "COPY":
                shutil.copy(BINARY, machine.file("/tmp/built"))
                machine.run(f"mv /tmp/built {rest.split()[-1]}")
            elif instruction == "ENV":
                self.variables.update(word.split("=", 1) for word in rest.split())
            else:
                self.settings[instruction] = rest

    def outside(self, script):
        """Runs a script where the engine would run."""
        assert self.machine.start("sh", "-euc", f'cd "$0"; {script}', self.machine.folder).wait() == 0, script

    def volume(self, name, target, mode="rw"):
        """A new volume gets the owner and the permissions that its target has in the image, as in Docker."""
        self.outside(f"mkdir -p root{target}; [ -d volumes/{name} ] || cp -a root{target} volumes/{name}")
        return f"{self.machine.folder}/volumes/{name}:{target}:{mode}"

    def start(self, volumes, variables, user=None, entrypoint=None, command=None, network=None):
        command = (entrypoint or json.loads(self.settings["ENTRYPOINT"])) + (
            command or json.loads(self.settings["CMD"])
        )
        container = [self.machine.root, self.machine.folder / "container", user or self.settings["USER"]]
        enter = [f"--net=/run/netns/{network}"] if network else []
        # tini is not the first process here.
        variables = {"TINI_SUBREAPER": "1", **self.variables, **variables}
        script = ["sh", "-euc", CONTAINER, *container, " ".join(volumes), *command]
        return self.machine.start("nsenter", *enter, "unshare", "--mount", *script, variables=variables)


@pytest.mark.parametrize("user", [None, "4321:0", "4321:4321"], ids=["own user", "group of root", "any user"])
def test_a_node_starts_with_a_read_only_root_and_keeps_its_data(tmp_path, user):
    with Machine(tmp_path) as machine:
        image = Image(machine)
        volumes = [image.volume("data", image.settings["VOLUME"])]
        settings = {"PLIMSOLL_TOKENS": f"acme:{TOKEN}", "PLIMSOLL_DRAIN_S": "0"}

        def serve(script):
            node = image.start(volumes, settings, user)
            until("the node listens or has ended", lambda: node.poll() is not None or machine.run("ss -Hltn"))
            assert node.poll() is None, "the node has not started"
            output = machine.run(script, PLIMSOLL_TOKEN=TOKEN)
            assert machine.stop(node, signal.Signals[image.settings["STOPSIGNAL"]]) == 0
            return output

        assert image.start(volumes, {}, user, ["touch"], ["/tmp/file"]).wait() != 0
        push = "mkdir /tmp/site; echo hello > /tmp/site/page; plimsoll packages push /tmp/site --producer ci --subject test"
        digest = serve(f"echo '{TRANSITION}' | plimsoll artifacts post - > /dev/null; {push}").split()[-1]
        output = serve(f"plimsoll get spec-1; plimsoll packages pull {digest} /tmp/copy; cat /tmp/copy/page")
        assert "in_review" in output
        assert output.endswith("hello\n")
        image.outside('[ -z "$(find volumes/data -mindepth 1 -perm /077)" ]')
