import os
import re
import subprocess
import sys
from pathlib import Path

import vivarium_db


def test_the_examples_run_and_are_well_typed(tmp_path: Path) -> None:
    readme = (Path(__file__).parents[1] / "README.md").read_text()
    script = tmp_path / "readme.py"
    script.write_text("\n".join(re.findall(r"^```python\n(.*?)^```", readme, re.M | re.S)))
    with vivarium_db.start() as db:
        environment = os.environ | {"VIVARIUM_URL": db.url}
        printed = subprocess.check_output([sys.executable, script], env=environment, text=True, timeout=120)
    assert re.fullmatch(r"UPDATED .*'Anna'.*'Annie'.*\nAnnie 231\n", printed)
    subprocess.run([sys.executable, "-m", "mypy", "--strict", script], check=True)
