"""How well searches rank: nDCG@10 on questions that each have one relevant paragraph."""

import json
import math
import statistics
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from harness.graphql import body, connect, exchange
from harness.postgres import Postgres, literal, session
from harness.vivarium import Node

from .corpus import lines
from .run import NEW, Row, Run, Unit
from .searches import GIN

# Each code with its name, which is also PostgreSQL's configuration if there is a stemmer.
STEMMED, UNSTEMMED = {"en": "English", "de": "German", "ru": "Russian"}, {"zh": "Chinese", "th": "Thai"}
QUERY = "query($text:String!){paragraphs(search:{text:$text},first:10){nodes{n}}}"
# Any of the words, ranked with regard to the length.
STATEMENT = """prepare best as select n from paragraphs, replace(plainto_tsquery('{}', $1)::text, ' & ', ' | ') q
    where words @@ q::tsquery order by ts_rank(words, q::tsquery, 1) desc limit 10"""


def measure(run: Run, postgres: Postgres, folder: Path) -> None:
    for code, name in (STEMMED | UNSTEMMED).items():
        paragraphs = list(lines(folder / f"paragraphs.{code}.jsonl"))
        questions = [(line["text"], line["paragraph"]) for line in lines(folder / f"questions.{code}.jsonl")]
        cases = {name: questions[:: run.size.divisor]}
        if code == "en":
            cases[f"{name} with a typo"] = [(_with_typo(text), relevant) for text, relevant in cases[name]]
        with ExitStack() as cleanup:
            sides = {
                NEW: _vivarium(run, cleanup, code, paragraphs),
                GIN: _postgres(cleanup, postgres, code, paragraphs),
            }
            for case, asked in cases.items():
                figures = {side: [_ndcg(best, asked)] for side, best in sides.items()}
                run.add(Row(f"ranking, {case}", Unit.NDCG, figures, GIN, 1))


def _vivarium(run: Run, cleanup: ExitStack, code: str, paragraphs: list[object]) -> Callable[[str], list[int]]:
    language = f'(language: "{code}")' if code in STEMMED else ""
    schema = f"type Paragraph @collection {{ id: ID! n: Int! body: String! @search{language} }}"
    connection = cleanup.enter_context(connect(Node(cleanup, run.builds[NEW], run.folder(), schema)))
    create = "mutation($data:[ParagraphCreate!]!){createParagraphs(data:$data){affectedCount}}"
    exchange(connection, body(create, data=paragraphs))
    return lambda text: [it["n"] for it in exchange(connection, body(QUERY, text=text))["data"]["paragraphs"]["nodes"]]


def _postgres(cleanup: ExitStack, server: Postgres, code: str, paragraphs: list[object]) -> Callable[[str], list[int]]:
    execute, configuration = cleanup.enter_context(session(server.url)), STEMMED.get(code, "simple")
    records = f"json_to_recordset({literal(json.dumps(paragraphs))}) as p(n int, body text)"
    execute("set client_min_messages = warning")
    execute(f"create temp table paragraphs as select n, to_tsvector('{configuration}', body) words from {records}")
    execute(f"create index on paragraphs using gin (words); {STATEMENT.format(configuration)}")
    return lambda text: list(map(int, execute(f"execute best({literal(text)})")))


def _ndcg(best: Callable[[str], list[int]], questions: list[tuple[str, int]]) -> float:
    answers = [(best(text), relevant) for text, relevant in questions]
    return statistics.mean(1 / math.log2(2 + found.index(n)) if n in found else 0 for found, n in answers)


def _with_typo(text: str) -> str:
    """Swaps two letters in the middle of the longest word."""
    word = max(text.split(), key=len)
    at = len(word) // 2
    return text.replace(word, word[: at - 1] + word[at] + word[at - 1] + word[at + 1 :], 1)
