import { parse, stringify, v1, v3, v4, v5, v7, validate, version } from "uuid";

export default () => {
  const ordered = Array.from({ length: 20 }, () => v7());
  return {
    versions: [v1(), v4(), v7()].map((id) => validate(id) && version(id)),
    named: [v3("example.com", v3.DNS), v5("https://example.com/é", v5.URL)],
    isAscending: String(ordered) === String([...new Set(ordered)].sort()),
    bytes: stringify(parse("0190c3f0-7b1a-7cc3-9f51-3f0f3e1b2a10")),
  };
};
