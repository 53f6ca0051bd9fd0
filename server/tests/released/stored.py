"""Reduces an answer to what it says about stored data. That is all that is compared for releases before the latest."""

from __future__ import annotations

import json
import re

from product import Json, without

# The server computes these for each request, by rules that a release may improve.
COMPUTED = {"score", "highlights", "changedFields", "pageInfo"}
CASTS_AND_BRACKETS = re.compile(r"::[a-z ]+(\(\d+(,\d+)?\))?(\[\])?|[() ]")
SERVER_FAILURE_CLASSES = ("XX", "53", "58")


def stored(question: Json, answer: Json) -> Json:
    """A rejection shows that a stored rule, constraint or revocation still applies, so only its code is left out."""
    if "sql" in question:
        return of_sql(question["sql"], answer)
    if "command" in question:
        return {"outcome": "rejected"} if answer["exit"] else {"outcome": "answered", "printed": answer["printed"]}
    if "http" in question:
        return of_http(question, answer)
    return answer


def of_http(question: Json, answer: Json) -> Json:
    body = answer["body"]
    errors = body.get("errors") if isinstance(body, dict) else None
    if answer["status"] >= 429 or "INTERNAL" in json.dumps(errors):
        return {"outcome": "failed"}
    if answer["status"] >= 400 or errors:
        return {"outcome": "rejected"}

    kept = without({name: value for name, value in answer.items() if name not in ("status", "type")}, COMPUTED)
    if question["http"] == "GET /auth/session":
        kept["body"] = {name: body[name] for name in ("name", "roles", "user") if name in body}
    if isinstance(body, dict) and "audit" in (body.get("data") or {}):  # An upgrade may add entries.
        data = kept["body"]["data"]
        data["audit"] = {entry["sequence"]: entry for entry in data["audit"]}
        data["verifyAudit"] = data["verifyAudit"]["brokenAt"]

    is_search = re.search(r"search(: \{|=)", json.dumps(question))
    return {"outcome": "answered"} | (unordered(kept) if is_search else kept)


def of_sql(statement: str, answer: Json) -> Json:
    if code := answer.get("refused") or answer["error"]:
        constraint = {"constraint": answer["constraint"]} if "constraint" in answer else {}
        return {"outcome": "failed" if code.startswith(SERVER_FAILURE_CLASSES) else "rejected"} | constraint

    rows = answer["rows"]
    if "FROM search(" in statement:
        rows = sorted(row[0] for row in rows)
    elif "pg_get_" in statement or "indexdef" in statement:  # A definition is printed from its compiled form.
        rows = [[cell and CASTS_AND_BRACKETS.sub("", cell) for cell in row] for row in rows]
    return {"outcome": "answered", "rows": rows, "tags": answer["tags"]}


def unordered(value: Json) -> Json:
    """A search must find the same records, but may rank them differently."""
    if not isinstance(value, dict):
        return value
    return {
        name: sorted(member, key=lambda each: json.dumps(each, sort_keys=True))
        if name in ("nodes", "edges")
        else unordered(member)
        for name, member in value.items()
    }
