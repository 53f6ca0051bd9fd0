"""Django's runner, which also writes the outcome that suites.py reads."""

import json
import os
import re
from pathlib import Path
from unittest import TestResult, TestSuite

from django.test.runner import DiscoverRunner


class Runner(DiscoverRunner):
    def suite_result(self, suite: TestSuite, result: TestResult, **options: object) -> int:
        failed: dict[str, str] = {}
        for test, trace in result.errors + result.failures:
            # The subtests of a test count as one.
            name = getattr(test, "test_case", test).id()
            failed[name] = failed.get(name, "") + re.sub(r"(?m)^(  |Traceback).*\n", "", trace)
        passed = result.testsRun - len(failed) - len(result.skipped) - len(result.expectedFailures)
        Path(os.environ["OUTCOME"]).write_text(json.dumps({"passed": passed, "failed": failed}))
        return len(failed)
