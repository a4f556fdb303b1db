"""Stands in for ssh on a host of walkthrough.py, and without arguments for its server.

Each server listens in its host's home, which all hosts can see. As with ssh, a command gets no variables of its caller.
"""

import socket
import subprocess
import sys

SOCKET = ".sshd"


def serve(listener):
    listener.bind(SOCKET)
    listener.listen()
    while True:
        with listener.accept()[0] as caller:
            command, files, _, _ = socket.recv_fds(caller, 65536, 3)
            with open(files[0]) as stdin, open(files[1], "w") as stdout, open(files[2], "w") as stderr:
                code = subprocess.call(["sh", "-c", command], stdin=stdin, stdout=stdout, stderr=stderr, umask=0o022)
            caller.send(str(code).encode())


def call(server, host, *words):
    if server.connect_ex(f"/run/homes/{host.removesuffix('.example')}/{SOCKET}"):
        print(f"ssh: connect to host {host} port 22: No route to host", file=sys.stderr)
        return 255
    socket.send_fds(server, [" ".join(words).encode()], [0, 1, 2])
    return int(server.recv(16))


if __name__ == "__main__":
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as channel:
        sys.exit(call(channel, *sys.argv[1:]) if sys.argv[1:] else serve(channel))
