"""Takes an incident through the consoles of an operator and an approver, in tmux.

Each time runs from the key that starts a job to the screen that shows its result, so typing is not counted.
"""

import re
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from service import Service

POLL_SECONDS = 0.1
LONGEST_WAIT_SECONDS = 900
# The console takes faster keys for a paste, and ignores Enter on a page that has just appeared.
KEY_SECONDS = 0.05
READING_SECONDS = 1.5

# Does a piece of work, and notes its costs under a label.
Record = Callable[[str, Callable[[], object]], object]


@dataclass(frozen=True)
class Console:
    socket: Path

    def tmux(self, *words: str, cwd: str | None = None) -> str:
        command = ["tmux", "-u", "-f", "/dev/null", "-S", str(self.socket), *words]
        return subprocess.check_output(command, cwd=cwd, text=True)

    def wait_for(self, pattern: str) -> "re.Match[str]":
        deadline = time.monotonic() + LONGEST_WAIT_SECONDS
        while True:
            screen = self.tmux("capture-pane", "-p")
            if found := re.search(pattern, screen):
                return found
            if time.monotonic() > deadline:
                raise RuntimeError(f"the console does not show {pattern}:\n{screen}")
            time.sleep(POLL_SECONDS)

    def press(self, key: str, until: str) -> "re.Match[str]":
        self.tmux("send-keys", key)
        return self.wait_for(until)

    def type(self, text: str) -> None:
        for letter in text:
            self.tmux("send-keys", "-l", "--", letter)
            time.sleep(KEY_SECONDS)

    def type_confirmation(self, key: str) -> None:
        time.sleep(READING_SECONDS)
        line = self.press(key, r"type this line:.*\n.*\n.*?│ +([^│]*)│")[1]
        self.type(line.strip())
        time.sleep(READING_SECONDS)


@contextmanager
def open_console(service: Service) -> Iterator[Console]:
    with tempfile.TemporaryDirectory() as folder:
        console = Console(Path(folder, "tmux"))
        variables = [f"{name}={value}" for name, value in service.variables.items()]
        program = ["env", "-i", *variables, service.bench.binary, "--act", "--theme", "dark"]
        console.tmux("new-session", "-d", "-x", "160", "-y", "45", *program, cwd=service.folder.name)
        try:
            yield console
        finally:
            console.tmux("kill-server")


def approve(service: Service, record: Record) -> None:
    with service.as_approver(), open_console(service) as console:
        record("the approver's first screen with the request", lambda: console.wait_for("review the plan"))
        record("the request's page: Enter", lambda: console.press("Enter", "A approve"))
        console.type_confirmation("A")
        record("the approval", lambda: console.press("Enter", r"\[3 Result\][\s\S]*Enter close"))


def open_closed_report(console: Console) -> None:
    """Opens the report again for as long as it says that the first comparison has not ended."""
    while console.press("e", r"Status +Closed|not ended yet")[0] == "not ended yet":
        console.press("Escape", "q quit")


def end_incident(service: Service, order: str, record: Record) -> None:
    """Resumes every stuck payment in production, and then opens a ticket about `order` and the report."""
    with open_console(service) as console:
        record("the first screen that offers a resume", lambda: console.wait_for(r"Next +F "))
        record("the plan: `F`", lambda: console.press("F", "WHAT WILL HAPPEN"))
        time.sleep(READING_SECONDS)
        console.press("Enter", r"\[2 Reason\]")
        console.type("The provider confirms the charges\tBENCH-1")
        console.type_confirmation("Enter")
        record("the request for approval", lambda: console.press("Enter", "--approve"))
        approve(service, record)
        record("the run, which starts by itself", lambda: console.wait_for("ok DONE"))
        console.press("Escape", "q quit")
        label = "the wait until the provider's last 72 hours are compared"
        record(label, lambda: console.wait_for("last 72 h compared"))
        record("the report: `e`", lambda: open_closed_report(console))
        console.press("Escape", "q quit")
        console.type(f"7{order}")
        record("a ticket", lambda: console.press("Enter", "CHARGED ONCE"))
