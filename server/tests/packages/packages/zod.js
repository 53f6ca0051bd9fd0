import * as z from "zod";

const User = z.object({ id: z.uuid(), email: z.email(), site: z.url({ protocol: /^https$/ }), age: z.coerce.number().int().min(18), tags: z.array(z.string()).default([]) });
const accepted = (schema, ...values) => values.map((value) => schema.safeParse(value).success);

export default () => ({
  parsed: User.parse({ id: "0190c3f0-7b1a-7cc3-9f51-3f0f3e1b2a10", email: "ann@example.com", site: "https://example.com/a", age: "30" }),
  issues: User.safeParse({ id: "1", email: "ann", site: "http://example.com", age: 3 }).error.issues,
  url: accepted(z.url(), "https://bücher.example/a?b#c", "mailto:ann@example.com", "example.com", "http://", "http://a b"),
  normalized: z.url({ normalize: true }).parse("HTTP://Example.com:80/./a/../b c"),
  base64: accepted(z.base64(), "aGk=", "aGk", "a=Gk", ""),
  ipv6: accepted(z.ipv6(), "2001:db8::1", "::ffff:192.0.2.1", "1::2::3"),
  jwt: accepted(z.jwt(), `${btoa('{"alg":"HS256","typ":"JWT"}')}.e30.c2ln`, "a.b.c"),
  date: z.coerce.date().parse("2027-03-28T01:30:00+01:00"),
  schema: z.toJSONSchema(User, { io: "input" }),
});
