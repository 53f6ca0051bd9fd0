"""Loads SQLAlchemy's plugin, as a dialect's own tests do, and writes the outcome that suites.py reads."""

import json
import os
import re
from pathlib import Path

import pytest
from sqlalchemy.dialects.postgresql import provision
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: F403

# Otherwise it creates citext and hstore before the first test. This suite uses neither.
provision._extensions.clear()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    reports = terminalreporter.stats
    failed: dict[str, str] = {}
    for report in reports.get("failed", []) + reports.get("error", []):
        # The name of a class ends with the dialect and the server's version.
        name = re.sub(r"_postgresql\+psycopg[0-9_]*", "", report.nodeid.partition("::")[2])
        failed[name] = failed.get(name, "") + report.longrepr.reprcrash.message
    Path(os.environ["OUTCOME"]).write_text(json.dumps({"passed": len(reports.get("passed", [])), "failed": failed}))
