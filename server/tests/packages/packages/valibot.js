import * as v from "valibot";

const Link = v.object({ url: v.pipe(v.string(), v.url()), title: v.pipe(v.string(), v.maxBytes(4)) });

export default () => [
  v.parse(Link, { url: "https://example.com", title: "éé" }),
  v.safeParse(Link, { url: "example", title: "ééé" }).issues.map(({ message }) => message),
];
