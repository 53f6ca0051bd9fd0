"""The part `chat`: what signed-in users cost who hold three live queries each, under a rule of membership.

No peer runs here. The targets against an earlier build are those against 0.3.0, which evaluates for each user.
"""

import resource
import statistics
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager

from harness.process import cpu_seconds, peak_megabytes, resident_megabytes

from ..run import NEW, OLD, Row, Run, Unit
from .app import LIVE_QUERIES, STREAM, Chat, Shape, Spent, start_nodes

ALONE, ONE_NODE, COUNTED = "a post alone", "1 node", "what is counted"
USERS, WATCHERS, SMALL_ROOM = 5000, 1000, 10
CAPACITY_USERS, CAPACITY_BYTES = 15_000, 1 << 30
# The posts of a round. Those for streams are fewer, because each takes 0.3.0 a quarter of a second.
POSTS, STREAM_POSTS = 100, 30
# The allocator returns its free pages every five seconds.
PURGE_SECONDS = 6


def measure(run: Run) -> None:
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    for case in [_large_room, _small_rooms, _writers, _streams, _capacity]:
        case(run)


@contextmanager
def _chat(run: Run, side: str, shape: Shape, nodes: int = 1) -> Iterator[Chat]:
    with ExitStack() as cleanup:
        yield Chat(cleanup, start_nodes(cleanup, run.builds[side], nodes), shape)


def _rounds(run: Run, chat: Chat, work: Callable[[], object]) -> list[Spent]:
    return [chat.measure(work) for _ in range(run.size.rounds)]


def _compare(run: Run, case: str, unit: Unit, figures: Mapping[str, list[float]], target: float | None) -> None:
    """The page gets the figure as a note, because its table has only rows with a peer."""
    value = statistics.median(figures[NEW])
    run.notes.append(f"{case[0].upper()}{case[1:]}: {value:,.{1 if value < 100 else 0}f} {unit.value}.")
    if OLD in figures:
        run.add(Row(case, unit, figures, OLD, target))


def _note_users_of_a_core(run: Run, room_size: int, post_cpu_ms: list[float]) -> None:
    users = room_size * 1e3 / statistics.median(post_cpu_ms)
    run.notes.append(f"With one post a second in each room of {room_size:,}, a core serves {users:,.0f} users.")


def _large_room(run: Run) -> None:
    users = run.scaled(USERS)

    def posts(side: str, nodes: int) -> list[Spent]:
        with _chat(run, side, Shape(users, users), nodes) as chat:
            chat.connect(LIVE_QUERIES)
            return _rounds(run, chat, chat.deliver)

    single = {side: posts(side, 1) for side in run.builds}
    cluster = posts(NEW, 3)
    case = f"a post in a room of {users:,}"
    costs = {side: [each.cpu_ms for each in spent] for side, spent in single.items()}
    _compare(run, case, Unit.CPU_MS, costs, 7)
    waits = {side: [each.seconds * 1e3 for each in spent] for side, spent in single.items()}
    _compare(run, "from that post to its last delivery", Unit.LATENCY_MS, waits, None)
    _note_users_of_a_core(run, users, costs[NEW])
    sides = {NEW: cluster, ONE_NODE: single[NEW]}
    rates = {side: [each.results / max(each.cpu_seconds) for each in spent] for side, spent in sides.items()}
    run.add(Row("3 nodes: deliveries, by the CPU time of the busiest node", Unit.RATE, rates, ONE_NODE, 2.5))
    waits = {side: [each.seconds * 1e3 for each in spent] for side, spent in sides.items()}
    run.add(Row("3 nodes: from a post to its last delivery", Unit.LATENCY_MS, waits, ONE_NODE, None))


def _small_rooms(run: Run) -> None:
    shape = Shape(run.scaled(USERS), SMALL_ROOM)
    resident: dict[str, list[float]] = {}
    counted: dict[str, list[float]] = {}
    posts: dict[str, list[float]] = {}
    reconnects: dict[str, list[float]] = {}
    for side in run.builds:
        with _chat(run, side, shape) as chat:
            [node] = chat.nodes
            chat.sockets.rest(PURGE_SECONDS)
            before = resident_megabytes(node)
            chat.connect(LIVE_QUERIES)
            chat.sockets.rest(PURGE_SECONDS)
            resident[side] = [(resident_megabytes(node) - before) * 1e6 / shape.users]
            counted[side] = [node.metric("vivarium_live_memory_bytes") / shape.users]
            posts[side] = _post_in_each_room(run, chat)
            chat.restart()
            reconnects[side] = [chat.measure(chat.reconnect).cpu_ms]
    _compare(run, f"a post in a room of {SMALL_ROOM}, among {shape.users:,} users", Unit.CPU_MS, posts, 3)
    _note_users_of_a_core(run, SMALL_ROOM, posts[NEW])
    _compare(run, "resident memory for a user", Unit.BYTES, resident, 85 / 30)
    run.add(Row("resident memory for a user", Unit.BYTES, {NEW: resident[NEW], COUNTED: counted[NEW]}, COUNTED, 0.8))
    _compare(run, f"{shape.users:,} users reconnect", Unit.CPU_MS, reconnects, 2)


def _post_in_each_room(run: Run, chat: Chat, count_max: int = POSTS) -> list[float]:
    """The CPU milliseconds of a post in each round. No room gets two in a round, which could be evaluated together."""
    count = min(count_max, chat.shape.rooms)

    def deliver_all() -> None:
        for _ in range(count):
            chat.deliver()

    return [each.cpu_ms / count for each in _rounds(run, chat, deliver_all)]


def _writers(run: Run) -> None:
    users = run.scaled(WATCHERS)
    answered: dict[str, list[float]] = {}
    for side in run.builds:
        with _chat(run, side, Shape(users, users)) as chat:
            if side == NEW:
                answered[ALONE] = [_cpu_ms_until_answer(chat) for _ in range(run.size.rounds)]
            chat.connect(LIVE_QUERIES)
            answered[side] = [_cpu_ms_until_answer(chat) for _ in range(run.size.rounds)]
            if side == NEW:
                evaluations = chat.measure(chat.write_unread_field).evaluations
                run.limit("evaluations after a write of a field that nobody reads", evaluations, 0)
                run.notes.append(f"A write of a field that nobody reads causes {evaluations:,.0f} evaluations.")
    run.add(Row(f"a post until its response, with {users:,} watchers", Unit.CPU_MS, answered, ALONE, 1 / 3))


def _cpu_ms_until_answer(chat: Chat) -> float:
    chat.settle()
    before = cpu_seconds(chat.nodes)
    chat.post()
    return (cpu_seconds(chat.nodes) - before) * 1e3


def _streams(run: Run) -> None:
    shape = Shape(run.scaled(WATCHERS), SMALL_ROOM)
    posts: dict[str, list[float]] = {}
    for side in run.builds:
        with _chat(run, side, shape) as chat:
            chat.connect(STREAM)
            posts[side] = _post_in_each_room(run, chat, STREAM_POSTS)
    _compare(run, f"a post for {SMALL_ROOM} of {shape.users:,} change streams", Unit.CPU_MS, posts, 20)


def _capacity(run: Run) -> None:
    """The node derives its budgets from the cap. A refused user fails the part."""
    shape = Shape(run.scaled(CAPACITY_USERS), SMALL_ROOM)
    with _chat(run, NEW, shape) as chat:
        chat.restart(["prlimit", f"--data={CAPACITY_BYTES}"])
        chat.connect(LIVE_QUERIES)
        peak = peak_megabytes(chat.nodes[0], lambda: _post_in_each_room(run, chat))
    run.notes.append(f"A node of 1 GiB with the default settings serves {shape.users:,} users in {peak:,.0f} MB.")
