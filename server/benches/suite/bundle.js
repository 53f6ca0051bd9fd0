// An app's module with the packages that many have. functions.py bundles it with those of server/tests/packages.
import { addDays, format, formatDistance, parseISO } from "date-fns";
import { marked } from "marked";
import Papa from "papaparse";
import slugify from "slugify";
import * as z from "zod";

const Member = z.object({ email: z.email(), name: z.string().min(1).max(80), role: z.enum(["owner", "member"]) });
const Team = z.object({ name: z.string().min(3), seats: z.number().int().positive(), members: z.array(Member) });

export function check() {
  return Team.parse({ name: "Lab", seats: 2, members: [{ email: "ann@example.com", name: "Ann", role: "owner" }] }).seats;
}

export function describe({ title, text, table, since }) {
  const start = parseISO(since);
  const trialEnd = addDays(start, 14);
  return [slugify(title), marked.parse(text), Papa.parse(table).data, format(trialEnd, "PPP"), formatDistance(start, trialEnd)];
}
