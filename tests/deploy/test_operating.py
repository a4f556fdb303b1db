"""Follows the pages on installation, clusters, tokens and backups in sequence, on hosts in network namespaces.

The commands come from the pages. systemd, ssh and scp are stand-ins. Each node's log stays in the test's folder.
"""

import json
import re
import shutil

import pytest

from harness import BINARY, PATIENCE_S, ROOT, until
from machine import need
from walkthrough import Site, blocks, on_each

THREE = ["tokyo", "paris", "lima"]
FOUR = [*THREE, "oslo"]

# Posts to two regions in turn, and tries the other one if a node is down or answers 503. Any other answer ends it.
# It leaves out lima: a node acknowledges a post before it is replicated, and lima is going to lose its disk.
CLIENT = """
cd /run/homes/laptop
number=1
while [ ! -e stop ]; do
    for node in tokyo paris; do
        post='{"artifact_id": "load-'$number'", "transition_id": "t-'$number'", "status": "draft", "produced_refs": []}'
        code=$(curl --silent --max-time 20 --output answer --write-out '%{http_code}' --config $node.curl \
            --oauth2-bearer "$(cat token)" --header 'Content-Type: application/json' --data "$post") || code=000
        case $code in
            200 | 201) echo load-$number >> acknowledged; number=$((number + 1)) ;;
            000 | 503) ;;
            *) cat answer; exit 1 ;;
        esac
        sleep 0.2
    done
done
"""


class Client:
    """Keeps posting from the laptop. After each step of the operator, it also writes to the ledger."""

    def __init__(self, site):
        need("curl")
        self.site = site
        self.home = site.folder / "homes/laptop"
        self.directives = []
        self.write("acknowledged", "")
        self.use_token("smugglr.token")
        # The token of the manual has no access to the ledger.
        site["tokyo"].shell("plimsoll tokens create ledger --tenant acme --scope read,write > ledger.token")
        for name in THREE:
            self.write(f"{name}.curl", f"url http://{name}.example:7171/projections/transitions\n")
        self.process = site["laptop"].start("chroot", site["laptop"].root, "sh", "-euc", CLIENT)

    def write(self, name, text):
        (self.home / "next").write_text(text)
        (self.home / "next").rename(self.home / name)

    def use_token(self, name):
        self.write("token", (self.site.folder / "homes/tokyo" / name).read_text())

    def use_https(self, name):
        self.write(f"{name}.curl", f"url https://{name}.example:7171/projections/transitions\ncacert https-ca/ca.pem\n")

    def ask(self, name, command):
        return self.site[name].shell(f"plimsoll --token-file /run/homes/laptop/token {command}")

    def ask_ledger(self, name, command):
        return self.site[name].shell(f"plimsoll --token-file /run/homes/tokyo/ledger.token {command}")

    def acknowledged(self):
        return set((self.home / "acknowledged").read_text().split())

    def still_writes(self, name="tokyo"):
        wanted = len(self.acknowledged()) + 2
        self.directives.append(f"step-{len(self.directives)}")
        self.ask_ledger(name, f"directives put {self.directives[-1]} - <<< text")
        until("posts are acknowledged", lambda: self.process.poll() or len(self.acknowledged()) >= wanted)
        assert self.process.poll() is None, "a post was refused"

    def stop(self):
        self.write("stop", "")
        assert self.process.wait(PATIENCE_S) == 0, "a post was refused"

    def has_lost_nothing(self, name):
        def has_all():
            listed = self.ask(name, "--output json list --all")
            listed += self.ask_ledger(name, "--output json directives list")
            return {"spec-0", "spec-1", *self.acknowledged(), *self.directives} <= set(listed.split('"'))

        until(f"{name} has all acknowledged writes", has_all)


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as site:
        site.boot_with_binary("laptop")
        yield site


def until_sound(site, names):
    def is_sound(name):
        status = json.loads(site[name].shell("plimsoll --output json status 2> /dev/null"))
        members = [member for member in status["members"] if member["state"] != "gone"]
        ledger = status["ledger"]
        return (
            status["state"] == ledger["state"] == "ready"
            and len(members) == len(names) - 1
            and len(ledger["voters"]) == 3
            and not ledger.get("absent_voters")
            and all(member["connected"] for member in members)
        )

    on_each(names, lambda name: until(f"{name} is a sound member", lambda: is_sound(name)))
    until("the status shows no problem", lambda: "problem" not in site["tokyo"].shell("plimsoll status"))


def install_package(site, name, package):
    host = site.boot(name)
    host.prepare_for_services()
    host.share(package.parent, f"/run/homes/{name}/target/debian")
    _build, install = blocks("install", "Debian package")
    site.follow(install, name)


def install_by_hand(site, name):
    host = site.boot(name)
    host.prepare_for_services()
    host.share(ROOT / "deploy", f"/run/homes/{name}/deploy")
    shutil.copy(BINARY, host.file("/tmp/plimsoll"))
    host.shell("mkdir target; ln -s /tmp target/release")
    site.follow(blocks("install", "By hand")[0], name)


def form(site):
    """Tokyo has served alone, and brings a status."""
    for block in blocks("install", "Choose a tenant name") + blocks("install", "Check the service"):
        site.follow(block, "tokyo")
    site.follow(blocks("cluster", "Three machines")[0])
    # As on a trusted network, so that the client writes before there is TLS.
    site["paris"].shell("sed -i s/127.0.0.1/0.0.0.0/ /etc/plimsoll/plimsoll.toml")
    join, init = blocks("cluster", "As a service")
    site.follow(join, *THREE)
    site.follow(init)
    site.follow(*blocks("cluster", "Post with a new token"))


def turn_on_tls(site, client):
    create_ca, (_, certify), install, set_variables = blocks("tokens-and-tls", "On the node")
    site.follow(create_ca, "laptop")
    for name in THREE:
        site["laptop"].shell(certify.replace("tokyo", name))
        client.use_https(name)
        site.follow(install, name)
        site.follow(set_variables, name)
        client.still_writes(name)
    site["lima"].run(". /etc/plimsoll/admin.env; plimsoll cluster members")
    site["lima"].run(". /etc/plimsoll/acme.env; plimsoll get spec-1")


def join(site, name):
    language, copy_key = blocks("cluster", "Add a node")[0]
    site.follow((language, copy_key.replace("oslo", name)))
    site.follow(blocks("cluster", "As a service")[0], name)


def is_refused_everywhere(site, command):
    def is_refused(name):
        return "problem:unauth" in site[name].type(f"plimsoll --output json {command}")[1].read_text()

    return all(on_each(FOUR, is_refused))


def is_old_token_refused(site):
    return is_refused_everywhere(site, "get spec-1 --token-file ../tokyo/smugglr.token")


def rotate_token(site, client):
    create, revoke = blocks("cluster", "Rotate a token")
    site.follow(create)
    client.use_token("new.token")
    client.still_writes("oslo")
    site.follow(revoke)
    assert is_old_token_refused(site)


def succeeds(site, script):
    code, output = site["tokyo"].paste(script)
    assert code == 0, output
    return output


def fails(site, script, message):
    code, output = site["tokyo"].paste(script)
    assert code != 0 and message in output, output


def rotate_key(site):
    def of_key_files(command):
        return on_each(FOUR, lambda name: site[name].shell(f"{command} $PLIMSOLL_CLUSTER_KEY_FILE").strip())

    # Secret stores write no final line break.
    site["tokyo"].shell("truncate -s -1 $PLIMSOLL_CLUSTER_KEY_FILE; cp $PLIMSOLL_CLUSTER_KEY_FILE first.key")
    access = of_key_files("stat -c %U:%a")
    (_, prepare), (_, loop) = blocks("tokens-and-tls", "Rotate the key")
    loop = f"{prepare.splitlines()[0]}\n{loop}"
    succeeds(site, prepare)
    new_key = site["tokyo"].shell("cat rotation/3").strip()
    with site.without_ssh("lima"):
        fails(site, loop, "failed at lima")
    assert of_key_files("grep -c .") == ["2", "2", "1", "1"]
    fails(site, prepare, "File exists")
    fails(site, loop.replace(" oslo.example", "").replace("--wait 60", "--wait 1"), "cluster_key_file")
    assert of_key_files("grep -c .") == ["2", "2", "2", "1"]
    succeeds(site, loop)
    assert is_refused_everywhere(site, "cluster members --cluster-key-file ../tokyo/first.key")
    fails(site, loop, "No such file")
    assert set(of_key_files("cat")) == {new_key}
    assert of_key_files("stat -c %U:%a") == access


def back_up(site, client):
    by_service, by_root = blocks("backup", "Back up")
    # Root goes first, which must not lock the service out of its folder.
    site.follow(by_root, "tokyo")
    site.follow(by_service, "tokyo", "oslo")
    site.follow(*blocks("backup", "On a schedule"), "tokyo")
    site.follow(*blocks("backup", "Rehearse a restore"), "tokyo")
    until("the drill listens", lambda: ":7181" in site["tokyo"].run("ss -Hltn"))
    assert "load-1" in client.ask("tokyo", "--url http://127.0.0.1:7181 list")


def restore_blocks(site):
    """The blocks of the restore, for an operator who chooses the newest backup at this moment."""
    chosen = site["tokyo"].shell("plimsoll restore /var/backups/plimsoll --list").split()[0]
    example = r"(--backup |backup=)\d\S+"
    return chosen, [
        (language, re.sub(example, rf"\g<1>{chosen}", text)) for language, text in blocks("backup", "Restore")
    ]


def save_newer_changes(site, client):
    client.still_writes()
    client.stop()
    on_each(FOUR, client.has_lost_nothing)
    _, (compare, *_) = restore_blocks(site)
    site.follow(compare, "tokyo")
    site.follow(blocks("backup", "Back up")[0], "tokyo")


def restore(site, *, has_systemd):
    chosen, steps = restore_blocks(site)
    _compare, settings, without_systemd, replace_data, start = (text for _, text in steps)
    site["tokyo"].shell("plimsoll backup /var/backups/plimsoll")
    if not has_systemd:
        settings += without_systemd

    def running():
        return [name for name in FOUR if ":7172" in site[name].run("ss -Hltn")]

    fails(site, replace_data, "unbound variable")
    fails(site, f"{settings}backup=mistyped\n{replace_data}", "no such backup")
    fails(site, f"{settings}backup=\n{replace_data}", "a value is required")
    assert running() == FOUR
    # A node that keeps running keeps its data.
    fails(site, f"{settings}stop=true\n{replace_data.replace('-w 90', '-w 0.1')}", "failed at tokyo")
    fails(site, f"{settings}ls -d $data-old.*\n", "No such file")
    with site.without_ssh("lima"):
        fails(site, settings + replace_data, "failed at lima")
    assert running() == ["lima", "oslo"]
    assert succeeds(site, f"{settings}ls $data\n") == ""
    assert "smugglr" in succeeds(site, settings + replace_data).partition(f"restored {chosen}")[2]
    assert running() == []
    succeeds(site, f"{settings}ls -d $data-old.*/ledger\n")
    with site.without_ssh("lima"):
        fails(site, settings + start, "failed at lima")
    assert running() == ["tokyo", "paris"]
    assert "4 members" in succeeds(site, settings + start)


def test_a_cluster_goes_from_installation_to_restore_and_loses_no_write(site, debian_package):
    on_each(THREE, lambda name: install_package(site, name, debian_package))
    form(site)
    client = Client(site)
    client.still_writes()
    turn_on_tls(site, client)

    # This node has only the key, and no file with tokens.
    install_by_hand(site, "oslo")
    join(site, "oslo")
    # Unlike on that page, the members serve remote clients by now.
    language, members = blocks("cluster", "Add a node")[1]
    site.follow((language, re.sub(r"(\S+):7172 +127.0.0.1", r"\1:7172 \1", members)))
    until_sound(site, FOUR)

    site.destroy(site["lima"])
    install_package(site, "lima", debian_package)
    client.still_writes("oslo")
    join(site, "lima")
    site.follow(*blocks("cluster", "Replace a dead node"))
    until_sound(site, FOUR)

    rotate_token(site, client)
    rotate_key(site)
    client.still_writes()
    until_sound(site, FOUR)

    back_up(site, client)
    save_newer_changes(site, client)
    restore(site, has_systemd=True)
    until_sound(site, FOUR)
    on_each(FOUR, client.has_lost_nothing)
    assert is_old_token_refused(site)
    client.ask_ledger("lima", "directives put restored - <<< text")


def test_the_binary_alone_forms_a_cluster_rotates_its_key_and_restores_it(site):
    need("fuser")
    on_each(FOUR, site.boot_with_binary)
    for block in blocks("cluster", "Three machines") + blocks("cluster", "Post with a new token"):
        site.follow(block)
    serve = re.search(r"To join without the service, run `(.*?)`", (ROOT / "docs/operate/cluster.md").read_text())[1]
    site["tokyo"].shell("scp cluster.key oslo.example:")
    site["oslo"].shell(f"export PLIMSOLL_CLUSTER_KEY_FILE=cluster.key; {serve} 2> node.log &")
    site.follow(blocks("cluster", "Add a node")[1])

    rotate_key(site)
    site["tokyo"].shell("plimsoll backup /var/backups/plimsoll")
    restore(site, has_systemd=False)
    assert "in_review" in site["oslo"].shell("plimsoll get spec-1 --token-file ../tokyo/smugglr.token")


def test_the_binary_alone_forms_a_cluster_on_one_machine(site):
    (_, serve), post = blocks("cluster", "One machine")
    _, output = site["laptop"].type(serve)
    until("three nodes serve", lambda: output.read_text().count("serving at") == 3)
    site.follow(post, "laptop")


def test_a_single_node_is_installed_by_hand(site):
    install_by_hand(site, "tokyo")
    (output,) = site.follow(blocks("install", "By hand")[1], "tokyo")
    site["tokyo"].run("plimsoll set spec-1 draft", PLIMSOLL_TOKEN=re.search(r"(?m)^plimsoll_\S+", output)[0])


def test_a_cluster_with_its_own_ca_gets_managed_tokens_by_adding_a_key(site, debian_package):
    on_each(THREE, lambda name: install_package(site, name, debian_package))
    site["tokyo"].shell("cp /etc/plimsoll/*.env .")
    on_each(THREE, lambda name: site[name].shell("cp ../tokyo/*.env /etc/plimsoll/"))
    certify, configure, init = blocks("tokens-and-tls", "Form a cluster without a key")
    site.follow(certify, "laptop")
    site.follow(configure, *THREE)
    site.follow(init)

    site["tokyo"].shell("unset PLIMSOLL_TOKEN; systemctl stop plimsoll")
    site.follow(blocks("install", "By hand")[1], "tokyo")
    site.follow(*blocks("cluster", "Post with a new token"))


def test_the_page_lists_the_settings_that_members_compare():
    source = (ROOT / "crates/node/src/compared_settings.rs").read_text()
    compared = re.findall(r'"(\w+)"', "".join(re.findall(r"const OF_\w+: .*? = \[(.*?)]", source, re.DOTALL)))
    section = (ROOT / "docs/operate/cluster.md").read_text().split("## Members that differ\n")[1]
    table = section.split("\n\n")[1]
    assert set(re.findall(r"`(\w+)`", table)) == {"tokens", "cluster_key_file", *compared}
