"""How well searches rank, as nDCG@10, and how many forms of a word they find.

Besides XQuAD, the folder may have CISI in `cisi/`, and common words, one a line, in `words.<language>.txt`.
"""

import json
import math
import re
import statistics
from collections import Counter, defaultdict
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
SNOWBALL = STEMMED | {
    "ar": "Arabic",
    "es": "Spanish",
    "fr": "French",
    "hu": "Hungarian",
    "pt": "Portuguese",
    "tr": "Turkish",
}
BM25, STEMMER, FORMS_ASKED = "BM25", "Snowball", 200
QUERY = "query($text:String!){paragraphs(search:{text:$text},first:10){nodes{n}}}"
# Any of the words, ranked with regard to the length.
STATEMENT = """prepare best as select n from paragraphs, replace(plainto_tsquery('{}', $1)::text, ' & ', ' | ') q
    where words @@ q::tsquery order by ts_rank(words, q::tsquery, 1) desc limit 10"""


def measure(run: Run, postgres: Postgres, folder: Path) -> None:
    for code, name in (STEMMED | UNSTEMMED).items():
        paragraphs = list(lines(folder / f"paragraphs.{code}.jsonl"))
        questions = [(line["text"], {line["paragraph"]}) for line in lines(folder / f"questions.{code}.jsonl")]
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
    if (folder / "cisi").is_dir():
        _cisi(run, postgres, folder / "cisi")
    else:
        skip(run, "the ranking on CISI", "the search data has no `cisi/`")
    for code, name in SNOWBALL.items():
        if (path := folder / f"words.{code}.txt").exists():
            _forms(run, postgres, code, path.read_text().split()[: 20_000 // run.size.divisor])
        else:
            skip(run, f"the forms of {name} words", f"the search data has no `{path.name}`")


def skip(run: Run, what: str, reason: str) -> None:
    """Says on the terminal and on the page that a case has not run."""
    run.notes.append(f"Not measured: {what}, because {reason}.")
    print(f"  {run.notes[-1]}", flush=True)


def _cisi(run: Run, postgres: Postgres, folder: Path) -> None:
    abstracts, queries, relevant = _entries(folder / "CISI.ALL"), _entries(folder / "CISI.QRY"), defaultdict(set)
    for line in (folder / "CISI.REL").read_text().splitlines():
        relevant[int(line.split()[0])].add(int(line.split()[1]))
    bodies = {n: f"{parts['T']} {parts['W']}" for n, parts in abstracts.items()}
    # Their quotes and dashes are punctuation.
    asked = [(re.sub(r'"|(?<!\w)-', " ", queries[n]["W"]), found) for n, found in relevant.items()][:: run.size.divisor]
    with ExitStack() as cleanup:
        sides = {
            NEW: _vivarium(run, cleanup, "en", [{"n": n, "body": text} for n, text in bodies.items()]),
            BM25: _bm25(cleanup.enter_context(session(postgres.url)), bodies),
        }
        figures = {side: [_ndcg(best, asked)] for side, best in sides.items()}
    run.add(Row("ranking, CISI", Unit.NDCG, figures, BM25, 0.95))


def _entries(path: Path) -> dict[int, dict[str, str]]:
    """The parts of each entry of a file of CISI, by their letters."""
    entries = [re.split(r"(?m)^\.([A-Z])\s*$", entry) for entry in re.split(r"(?m)^\.I ", path.read_text())[1:]]
    return {int(parts[0]): dict(zip(parts[1::2], parts[2::2])) for parts in entries}


def _bm25(execute: Callable[[str], list[str]], bodies: dict[int, str]) -> Callable[[str], list[int]]:
    """Plain BM25 over PostgreSQL's stems, with the statistics of the whole collection."""

    def stems(text: str) -> dict[str, int]:
        words = literal(" ".join(re.findall(r"\w+", text)))
        found = execute(f"select lexeme || ' ' || cardinality(positions) from unnest(to_tsvector('english', {words}))")
        return {stem: int(count) for stem, count in map(str.split, found)}

    counts = {n: stems(text) for n, text in bodies.items()}
    lengths = {n: sum(own.values()) for n, own in counts.items()}
    mean = statistics.mean(lengths.values())

    def best(text: str) -> list[int]:
        scores: dict[int, float] = defaultdict(float)
        for stem, repeats in stems(text).items():
            having = {n: own[stem] for n, own in counts.items() if stem in own}
            rarity = math.log(1 + (len(counts) - len(having) + 0.5) / (len(having) + 0.5))
            for n, count in having.items():
                scores[n] += repeats * rarity * count / (count + 1.5 * (0.25 + 0.75 * lengths[n] / mean))
        return sorted(scores, key=lambda n: -scores[n])[:10]

    return best


def _forms(run: Run, postgres: Postgres, code: str, words: list[str]) -> None:
    """The share of a word's other forms, by PostgreSQL's stemmer, that `matches` finds."""
    schema = f'type Word @collection {{ id: ID! text: String! @search(language: "{code}") }}'
    create = "mutation($data:[WordCreate!]!){createWords(data:$data){affectedCount}}"
    query = "query($text:String!){words(where:{text:{matches:$text}},first:1000){nodes{text}}}"
    with ExitStack() as cleanup:
        stemmed = f"select w || ' ' || stem from unnest(string_to_array({literal(' '.join(words))}, ' ')) w"
        execute = cleanup.enter_context(session(postgres.url))
        stems = dict(map(str.split, execute(f"{stemmed}, unnest(ts_lexize('{SNOWBALL[code]}_stem', w)) stem")))
        connection = cleanup.enter_context(connect(Node(cleanup, run.builds[NEW], run.folder(), schema)))
        for start in range(0, len(words), 1000):
            exchange(connection, body(create, data=[{"text": word} for word in words[start : start + 1000]]))
        sizes, shares = Counter(stems.values()), []
        for word in [word for word in words[100:] if word in stems and sizes[stems[word]] > 1][:FORMS_ASKED]:
            found = [it["text"] for it in exchange(connection, body(query, text=word))["data"]["words"]["nodes"]]
            forms = sum(other != word and stems.get(other) == stems[word] for other in found)
            shares.append(forms / (sizes[stems[word]] - 1))
    run.add(Row(f"forms, {SNOWBALL[code]}", Unit.SHARE, {NEW: [statistics.mean(shares)], STEMMER: [1]}, STEMMER, 0.98))


def _vivarium(run: Run, cleanup: ExitStack, code: str, paragraphs: list[object]) -> Callable[[str], list[int]]:
    language = f'(language: "{code}")' if code in STEMMED else ""
    schema = f"type Paragraph @collection {{ id: ID! n: Int! body: String! @search{language} }}"
    connection = cleanup.enter_context(connect(Node(cleanup, run.builds[NEW], run.folder(), schema)))
    create = "mutation($data:[ParagraphCreate!]!){createParagraphs(data:$data){affectedCount}}"
    for start in range(0, len(paragraphs), 250):
        exchange(connection, body(create, data=paragraphs[start : start + 250]))
    return lambda text: [it["n"] for it in exchange(connection, body(QUERY, text=text))["data"]["paragraphs"]["nodes"]]


def _postgres(cleanup: ExitStack, server: Postgres, code: str, paragraphs: list[object]) -> Callable[[str], list[int]]:
    execute, configuration = cleanup.enter_context(session(server.url)), STEMMED.get(code, "simple")
    records = f"json_to_recordset({literal(json.dumps(paragraphs))}) as p(n int, body text)"
    execute("set client_min_messages = warning")
    execute(f"create temp table paragraphs as select n, to_tsvector('{configuration}', body) words from {records}")
    execute(f"create index on paragraphs using gin (words); {STATEMENT.format(configuration)}")
    return lambda text: list(map(int, execute(f"execute best({literal(text)})")))


def _ndcg(best: Callable[[str], list[int]], questions: list[tuple[str, set[int]]]) -> float:
    def of(found: list[int], relevant: set[int]) -> float:
        gains = [1 / math.log2(2 + rank) for rank in range(10)]
        return sum(gain for gain, n in zip(gains, found) if n in relevant) / sum(gains[: len(relevant)])

    return statistics.mean(of(best(text), relevant) for text, relevant in questions)


def _with_typo(text: str) -> str:
    """Swaps two letters in the middle of the longest word."""
    word = max(text.split(), key=len)
    at = len(word) // 2
    return text.replace(word, word[: at - 1] + word[at] + word[at - 1] + word[at + 1 :], 1)
