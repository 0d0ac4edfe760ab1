"""A temporary PostgreSQL on the loopback interface."""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from service import psql


def find_programs() -> Path:
    """Returns the folder that holds initdb and pg_ctl."""
    if folder := os.environ.get("UNSTUCK_POSTGRES_BIN"):
        return Path(folder)
    if initdb := shutil.which("initdb"):
        return Path(initdb).resolve().parent
    if folders := list(Path("/usr/lib/postgresql").glob("*/bin/initdb")):
        return max(folders, key=lambda path: float(path.parts[-3])).parent
    sys.exit("PostgreSQL was not found. Install it, or set UNSTUCK_POSTGRES_BIN to the folder of initdb.")


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


@contextmanager
def temporary_server() -> Iterator[str]:
    """Starts a server with default settings and trust authentication, and yields its superuser's address."""
    programs = find_programs()
    user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root.
    with tempfile.TemporaryDirectory(prefix="unstuck-bench-") as folder:
        if user:
            shutil.chown(folder, user)

        def run(program: str, *arguments: str) -> None:
            command = [str(programs / program), "-D", "data", *arguments]
            subprocess.run(command, cwd=folder, user=user, stdout=subprocess.DEVNULL, check=True)

        port = free_port()
        options = f"-p {port} -c listen_addresses=127.0.0.1 -c unix_socket_directories="
        run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C")
        run("pg_ctl", "--log=server.log", "-o", options, "start")
        try:
            yield f"postgres://postgres@127.0.0.1:{port}/postgres"
        finally:
            run("pg_ctl", "--mode=immediate", "stop")


class ServerClock:
    """The CPU time of a server's ended sessions, which the kernel adds to the account of their parent process."""

    def __init__(self, address: str) -> None:
        folder = psql(address, "SHOW data_directory")
        self.pid = Path(folder, "postmaster.pid").read_text().split()[0]

    def has_sessions(self) -> bool:
        for child in Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split():
            try:
                title = Path(f"/proc/{child}/cmdline").read_bytes()
            except OSError:
                return True
            # A process that has ended has no title until its parent has collected it.
            if not title or b"127.0.0.1" in title:
                return True
        return False

    def seconds(self) -> float:
        while self.has_sessions():
            time.sleep(0.01)
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        user, system = int(fields[13]), int(fields[14])
        return (user + system) / os.sysconf("SC_CLK_TCK")
