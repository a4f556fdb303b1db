"""The script of the chart's check before an upgrade, with prepared answers. long_kubernetes.py runs it in a pod."""

import json
import os
import subprocess

import pytest

from kubelet import FOUND, NAME, PODS, RUNNING, pod_templates, render

IDS = [digit * 16 for digit in "abcd"]
CRASHING = {"phase": "Running", "containerStatuses": [{"name": "plimsoll", "state": {"waiting": {}}}]}
WRONG_TOKEN, UNREACHABLE = "exit 2", "exit 3"

# A pod gives its next answer each time that it is asked, and repeats the last one.
PLIMSOLL = """pod=${2#https://}; pod=${pod%%.*}
answer=$(head -n 1 "$pod")
[ "$(wc -l <"$pod")" = 1 ] || sed -i 1d "$pod"
eval "$answer"
"""
# The time is a number in a file, and only `sleep` advances it.
PROGRAMS = {"plimsoll": PLIMSOLL, "sleep": "echo $(($(cat clock) + $1)) >clock"}


def answer(ordinal, state="ready", voters=IDS[:3], absent=(), disconnected=()):
    """A command that prints what `plimsoll cluster members` does. With the state `None`, the node has no ledger."""
    ledger = {"state": state, "voters": voters} | ({"absent_voters": absent} if absent else {})
    members = [{"node_id": id, "connected": id not in disconnected} for id in IDS if id != IDS[ordinal]]
    cluster = {"node_id": IDS[ordinal], "state": "ready", **({"ledger": ledger} if state else {}), "members": members}
    return f"echo '{json.dumps(cluster, separators=(',', ':'))}'"


def answers(count=3, **options):
    return [answer(ordinal, **options) for ordinal in range(count)]


def while_dns_is_stale(stale, fresh):
    return f'if [ "$(cat clock)" -lt 35 ]; then {stale}; else {fresh}; fi'


def check(folder, by_pod, found=FOUND):
    """Returns the reason of the refusal, or `None` if the check passes."""
    (container,) = pod_templates(render({}, found))["Check"]["spec"]["containers"]
    (folder / "clock").write_text("0\n")
    for name, text in PROGRAMS.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}")
        (folder / name).chmod(0o755)
    for ordinal, lines in enumerate(by_pod):
        (folder / f"{NAME}-{ordinal}").write_text(lines + "\n")
    variables = {variable["name"]: variable.get("value", "") for variable in container["env"]}
    variables["PATH"] = f"{folder}:{os.environ['PATH']}"
    (script,) = container["args"]
    command = ["sh", "-c", script.replace("/proc/uptime", "clock")]
    ran = subprocess.run(command, check=False, cwd=folder, env=variables, capture_output=True, text=True)
    assert not ran.stderr
    return ran.stdout.splitlines()[-1].split(", so ")[0] if ran.returncode else None


CASES = {
    "all is well": (answers(), None),
    "no ledger yet": (answers(state="none", voters=[]), None),
    "only projections": (answers(state=None), None),
    "cut off": (answers(state="no_majority"), None),
    "a pod is down": ([*answers(2), UNREACHABLE], f"The ledger is not ready at {PODS[2]}"),
    "a pod has a new address": ([while_dns_is_stale(UNREACHABLE, answer(0)), *answers()[1:]], None),
    "all pods have new addresses, and each request times out": (
        [while_dns_is_stale(f"sleep 15; {UNREACHABLE}", fresh) for fresh in answers()],
        None,
    ),
    "a pod has not found the new address of a voter": (
        [*answers(2), while_dns_is_stale(answer(2, absent=IDS[:1], disconnected=IDS[:1]), answer(2))],
        None,
    ),
    "a pod returns without its ledger": (
        [*answers(2), while_dns_is_stale(UNREACHABLE, answer(2, "failed"))],
        f"The ledger is not ready at {PODS[2]}",
    ),
    "one voter": (answers(voters=IDS[:1]), "The ledger has fewer than three voters"),
    "absent voters are not counted twice": (
        answers(voters=IDS[:2], absent=IDS[1:2]),
        "The ledger has fewer than three voters",
    ),
    "a voter is down": (answers(voters=IDS[1:], disconnected=IDS[3:]), f"The voter {IDS[3]} is not connected"),
    "a voter has no ledger": (
        [answer(0, voters=IDS[1:], absent=IDS[3:]), *answers(voters=IDS[1:])[1:]],
        f"The voter {IDS[3]} takes no part in the ledger",
    ),
    "an election": (
        [f"{answer(pod, 'no_majority')}\n{answer(pod, voters=IDS[1:], disconnected=IDS[3:])}" for pod in range(3)],
        f"The voter {IDS[3]} is not connected",
    ),
    "a wrong token": ([WRONG_TOKEN] * 3, f"The check cannot ask {PODS[0]} with its admin token and its CA"),
    "no answers": ([UNREACHABLE] * 3, f"The check gets no answer from {' '.join(PODS)}"),
    "only a pod without a quorum answers": (
        [answer(0, "no_majority"), UNREACHABLE, UNREACHABLE],
        f"The check gets no answer from {PODS[1]} {PODS[2]}",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_the_check_passes_only_if_it_knows_that_the_ledger_is_safe(tmp_path, case):
    by_pod, refusal = CASES[case]
    assert check(tmp_path, by_pod) == refusal


def test_only_kubernetes_can_tell_that_pods_are_stopped(tmp_path):
    stopped = {**FOUND, "pods": {PODS[0]: CRASHING, PODS[1]: {"phase": "Pending"}}}
    assert check(tmp_path, [UNREACHABLE] * 3, stopped) is None
    assert "no answer" in check(tmp_path, [UNREACHABLE] * 3, found=None)
    one_stopped = {**FOUND, "pods": FOUND["pods"] | {PODS[1]: CRASHING}}
    assert check(tmp_path, answers(), one_stopped) == f"The ledger is not ready at {PODS[1]}"
    assert int((tmp_path / "clock").read_text()) == 0, "the check has waited for a pod that it does not ask"


def test_fewer_replicas_do_not_remove_a_voter(tmp_path):
    four = {**FOUND, "statefulSet": {"spec": {"replicas": 4}}, "pods": FOUND["pods"] | {f"{NAME}-3": RUNNING}}
    assert check(tmp_path, [*answers(), answer(3, "forming")], four) is None
    assert f"The voter {IDS[3]} has not left" in check(tmp_path, answers(4, voters=IDS[1:]), four)


@pytest.mark.parametrize(
    ("values", "found", "is_checked"),
    [
        ({"upgradeCheck": None}, FOUND, True),
        ({"bootstrap": "manual"}, FOUND, True),
        ({}, {**FOUND, "hasClaims": True, "pods": {}}, True),
        ({}, None, True),
        ({"bootstrap": "manual"}, None, False),
        ({"upgradeCheck": False}, FOUND, False),
    ],
)
def test_under_helm_only_its_own_value_switches_the_check_off(values, found, is_checked):
    assert ("Check" in pod_templates(render(values, found))) == is_checked
