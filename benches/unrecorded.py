"""Finds charges that the database has not recorded, with unstuck and with hookrecon from PyPI."""

import json
import subprocess
import venv
from pathlib import Path

from service import KEY, ROOT, Bench, Figures, require, table
from shop import COST_COLUMNS, Shop, choose_incident, open_shop, recent_sales
from stripe_mock import number_of

HOOKRECON_VERSION = "0.9.4"
# hookrecon sends one query for each event, so a distant database would measure little but the distance.
ROUND_TRIP_MS = 1

# The third check that `hookrecon init` proposes, with this shop's column. The column has an index.
CHECK = {
    "name": "captured payment without payment record",
    "event": "payment_intent.succeeded",
    "sql": "SELECT 1 FROM payments WHERE stripe_id = $1",
    "money": "data.object.amount_received",
}

# hookrecon has no setting for Stripe's address, but the Stripe library that it calls has one.
LAUNCHER = "import sys, stripe, hookrecon.cli; stripe.api_base = {url!r}; sys.exit(hookrecon.cli.main())"


def install_hookrecon() -> Path:
    """Returns the Python of a virtual environment that has hookrecon. Later runs reuse it."""
    folder = ROOT / f"target/hookrecon-{HOOKRECON_VERSION}"
    python = folder / "bin/python"
    if not (folder / "bin/hookrecon").exists():
        venv.create(folder, with_pip=True, clear=True)
        install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
        subprocess.run([str(python), *install, f"hookrecon=={HOOKRECON_VERSION}"], check=True)
    return python


def run_hookrecon(shop: Shop, python: Path) -> set[int]:
    folder = Path(shop.service.folder.name)
    (folder / "hookrecon.config.json").write_text(json.dumps({"checks": [CHECK]}))
    result = subprocess.run(
        [str(python), "-c", LAUNCHER.format(url=shop.stripe.url), "check", "--json"],
        cwd=folder,
        env={"HOME": str(folder), "STRIPE_SECRET_KEY": KEY, "DATABASE_URL": shop.service.user_address},
        text=True,
        capture_output=True,
    )
    require(result.returncode == 1, f"hookrecon did not report a drift: {result.stdout}{result.stderr}")
    return {number_of(drift["objectId"]) for drift in json.loads(result.stdout)["checks"][0]["drifts"]}


def run_unstuck(shop: Shop) -> set[int]:
    (comparison,) = shop.service.run_json("findings")["databases"][0]["live_reconciliation"]
    require(comparison["status"] == "compared", f"unstuck did not compare every charge: {comparison}")
    return {number_of(finding["charge"]) for finding in comparison["findings"]}


def measure(bench: Bench) -> Figures:
    python = install_hookrecon()
    sales = recent_sales(3600, 1 if bench.small else 2)
    unrecorded = choose_incident(sales, 40)
    with open_shop(bench, sales, ROUND_TRIP_MS, stuck=unrecorded[::2], missing=unrecorded[1::2]) as shop:
        runs = {
            f"hookrecon {HOOKRECON_VERSION}": shop.measure(lambda: run_hookrecon(shop, python)),
            "`unstuck findings`": shop.measure(lambda: run_unstuck(shop)),
            "`unstuck findings`, repeated": shop.measure(lambda: run_unstuck(shop)),
        }
    expected = set(unrecorded)
    rows = [
        [tool, str(len(found & expected)), str(len(found - expected)), *cost]
        for tool, (found, cost) in runs.items()
    ]
    setting = (
        f"Of {sales.count:,} charges at the same mock, {len(expected)} are unrecorded: half have a pending payment, "
        f"and half have no row. The database is {ROUND_TRIP_MS} ms away."
    )
    return {"unrecorded": f"{setting}\n\n{table(['tool', 'found', 'false alarms', *COST_COLUMNS], rows)}"}
