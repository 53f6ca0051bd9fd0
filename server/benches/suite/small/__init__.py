"""The part `small`: what a node costs on a rented server with one core and 512 MiB, under a small app.

The builds run one after the other. Each figure is measured once, and is compared only with the earlier build.
"""

import signal
import time
from functools import partial

from harness.process import Failure, cpu_seconds, thread_nanoseconds

from ..load import once
from ..run import NEW, OLD, Row, Run, Unit
from .app import App
from .node import SmallNode

REQUESTS = 30_000
# The mixed load is sampled after this many requests.
SAMPLE_REQUESTS = 100
IDLE_SECONDS, REST_SECONDS = 15, 40
CONNECTIONS, SESSIONS = 4_000, 50
# The messages of two rooms. One delete may cascade to those of the first.
SMALL_ROOM, LARGE_ROOM = 9_000, 50_000
FILTER = "query ($w: MessageWhere) { messages(where: $w, orderBy: { at: DESC }) { nodes { text } } }"
FILTER_REPEATS = 5
DELETE_ROOM = "mutation ($id: ID!) { deleteRoom(by: { id: $id }) { deletedId } }"


class Trial:
    """One build under the app, and the figures so far."""

    def __init__(self, run: Run, side: str) -> None:
        self.run = run
        self.side = side
        self.figures: dict[tuple[str, Unit], float] = {}
        self.node = SmallNode(run.cleanup, run.builds[side], run.folder())
        self.record("a new folder", Unit.MEBIBYTES, self.node.disk_mebibytes("**/*"))
        self.app = App(run.cleanup, self.node)

    def record(self, case: str, unit: Unit, figure: float) -> None:
        print(f"  {self.side}: {case}: {figure:.1f} {unit.value}", flush=True)
        self.figures[case, unit] = figure

    def restart(self, case: str, how: signal.Signals) -> None:
        self.node.stop(how)
        self.node.start()
        self.app.connect()
        self.app.read_item(self.node.key)
        self.record(case, Unit.CPU_MS, cpu_seconds([self.node]) * 1e3)
        self.record(f"{case}, peak memory", Unit.MEBIBYTES, self.node.memory_mebibytes("VmHWM"))

    def idle(self) -> None:
        seconds = self.run.scaled(IDLE_SECONDS)
        self.node.wait_until_idle()
        before = thread_nanoseconds(self.node)
        time.sleep(seconds)
        nanoseconds = (thread_nanoseconds(self.node) - before).total()
        self.record("an idle second", Unit.CPU_US, nanoseconds / 1e3 / seconds)
        self.record("anonymous memory, idle", Unit.MEBIBYTES, self.node.memory_mebibytes("RssAnon"))

    def ended(self) -> None:
        """A leak shows as memory that grows with each round."""
        for number in range(1, 4):
            for _ in range(self.run.scaled(CONNECTIONS)):
                self.app.visit()
            self.app.connect()
            for _ in range(self.run.scaled(SESSIONS)):
                self.app.sign_in_and_out()
            self.node.wait_until_idle()
            case = f"anonymous memory after round {number} of ended connections and sessions"
            self.record(case, Unit.MEBIBYTES, self.node.memory_mebibytes("RssAnon"))

    def mixed_load(self) -> None:
        samples = self.run.scaled(REQUESTS) // SAMPLE_REQUESTS
        logs, journals, memories = [], [], []
        self.app.connect()
        before = cpu_seconds([self.node])
        for _ in range(samples):
            for _ in range(SAMPLE_REQUESTS):
                self.app.step()
            logs.append(self.node.disk_mebibytes("log/*"))
            journals.append(self.node.disk_mebibytes("store/*.jnl"))
            memories.append(self.node.memory_mebibytes("RssAnon"))
        spent = cpu_seconds([self.node]) - before
        self.app.end_subscriptions()

        self.record("mixed load, a request", Unit.CPU_US, spent / (samples * SAMPLE_REQUESTS) * 1e6)
        self.record("mixed load, the slowest update", Unit.LATENCY_MS, self.app.slowest_update_ms)
        self.record("mixed load, the largest log", Unit.MEBIBYTES, max(logs))
        self.record("mixed load, the largest journal", Unit.MEBIBYTES, max(journals))
        self.record("mixed load, the most anonymous memory", Unit.MEBIBYTES, max(memories))

    def rest(self) -> None:
        time.sleep(self.run.scaled(REST_SECONDS))
        self.record("anonymous memory after a rest", Unit.MEBIBYTES, self.node.memory_mebibytes("RssAnon"))
        self.record("the folder after a rest", Unit.MEBIBYTES, self.node.disk_mebibytes("**/*"))

    def bulk(self) -> None:
        small_room = self._import_room(SMALL_ROOM)
        large_room = self._import_room(LARGE_ROOM)
        self.restart("a start after a kill that follows an import", signal.SIGKILL)
        self.node.wait_until_idle()

        self.app.connect()
        rare = {"text": {"contains": "zebra"}}
        places = {"all rooms": rare, "the larger room": {**rare, "room": {"id": {"eq": large_room}}}}
        for caller, token in {"an admin": self.node.key, "a member": self.app.tokens[0]}.items():
            for place, where in places.items():
                ask = partial(self.app.query, FILTER, token, w=where)
                ask()
                spent = sum(once(self.node, ask).cpu_seconds for _ in range(FILTER_REPEATS))
                self.record(f"{caller}'s filter in {place}", Unit.CPU_MS, spent / FILTER_REPEATS * 1e3)

        deleted = once(self.node, partial(self.app.query, DELETE_ROOM, self.node.key, id=small_room))
        self.record("deleting the smaller room", Unit.CPU_MS, deleted.cpu_seconds * 1e3)

    def _import_room(self, full_size: int) -> str:
        messages = self.run.scaled(full_size)
        self.app.connect()
        room = self.app.create_room()
        path = self.node.folder / f"{messages}.csv"
        path.write_text("room,text\n" + "".join(f"{room},{self.app.text(8)}\n" for _ in range(messages)))
        spent = once(self.node, partial(self.node.command, "import", "--collection", "Message", path))
        self.record(f"an import of {messages:,} messages", Unit.CPU_MS, spent.cpu_seconds * 1e3)
        return room


def measure(run: Run) -> None:
    figures = {side: _try(run, side) for side in run.builds}
    if OLD not in figures:
        return
    for case, unit in figures[NEW]:
        of_sides = {side: [each[case, unit]] for side, each in figures.items()}
        if not all(figure > 0 for [figure] in of_sides.values()):
            raise Failure(f"{case} was not measured: {of_sides}")
        run.add(Row(case, unit, of_sides, OLD, None))


def _try(run: Run, side: str) -> dict[tuple[str, Unit], float]:
    with run.cleanup:
        trial = Trial(run, side)
        trial.restart("a start", signal.SIGTERM)
        trial.idle()
        trial.ended()
        trial.mixed_load()
        trial.rest()
        trial.bulk()
    return trial.figures
