// Mails at a local time: a reminder that a user sets, and a weekly digest.

import { DateTime, IANAZone } from "luxon";
import * as z from "zod";
import type { Export, Functions } from "./app.d";
import { mail, userId } from "./calls";

/** As in the @schedule of schema.graphql. */
const OFFICE_ZONE = "Europe/Berlin";
const DIGESTS_PER_JOB = 100;

const LocalTime = z.object({
  // What <input type="datetime-local"> gives.
  at: z.iso.datetime({ local: true, error: "Give a time like 2030-03-31T09:00." }),
  timeZone: z.string().refine((zone) => IANAZone.isValidZone(zone), "Give a time zone like Europe/Berlin."),
});

interface Reminder {
  issue: string;
  user: string;
  /** The time as the user has meant it. */
  localTime: string;
}

export const remindMe: Functions["remindMe"] = async ({ issue, ...given }, tx) => {
  const { data, error } = LocalTime.safeParse(given);
  if (error) return tx.fail("INVALID_TIME", error.issues.map(({ message }) => message).join(" "));
  const time = DateTime.fromISO(data.at, { zone: data.timeZone });
  if (time <= DateTime.now()) return tx.fail("INVALID_TIME", "That time has passed.");

  const { issue: found } = await tx.run(`query ($issue: ID!) { issue(by: { id: $issue }) { id } }`, { issue });
  if (!found) return tx.fail("NOT_ALLOWED", "There is no such issue.");

  const reminder: Reminder = { issue: found.id, user: userId(tx), localTime: time.toFormat("yyyy-MM-dd HH:mm z") };
  tx.later("sendReminder", reminder, { at: time.toJSDate(), key: keyOf(reminder) });
  return time.toJSDate();
};

export const cancelReminder: Functions["cancelReminder"] = ({ issue }, tx) => {
  tx.cancel(keyOf({ issue, user: userId(tx) }));
  return true;
};

/** By now the issue may be closed or gone, or the user may have left its organisation. */
export const sendReminder: Export<Reminder> = async ({ issue, user, localTime }, tx) => {
  const { issues, user: recipient } = await tx.admin(
    `query ($issue: ID!, $user: ID!) {
      user(by: { id: $user }) { email }
      issues(where: {
        id: { eq: $issue }
        status: { in: [TODO, DOING] }
        team: { org: { members: { some: { user: { id: { eq: $user } } } } } }
      }) { nodes { number title team { key } } }
    }`,
    { issue, user },
  );
  const [open] = issues.nodes;
  if (!open || !recipient) return;
  mail(tx, recipient.email, `Reminder: ${open.team.key}-${open.number}`, `It is ${localTime}: ${open.title}`);
};

export const startDigests: Functions["startDigests"] = ({ time }, tx) => {
  const monday = DateTime.fromISO(time, { zone: OFFICE_ZONE }).startOf("week");
  tx.later("sendDigests", { before: monday.toISO(), after: null });
};

/** Mails a page of members what they have not seen of earlier weeks, and leaves the next page to another job. */
export const sendDigests: Export<{ before: string; after: string | null }> = async ({ before, after }, tx) => {
  const { members } = await tx.admin(
    `query ($unseen: NotificationWhere!, $first: Int!, $after: String) {
      members(where: { notifications: { some: $unseen } }, first: $first, after: $after) {
        nodes { user { email } org { name } notifications(where: $unseen, first: 20) { nodes { text } } }
        pageInfo { hasNextPage endCursor }
      }
    }`,
    { unseen: { seen: { eq: false }, createdAt: { lt: before } }, first: DIGESTS_PER_JOB, after },
  );
  for (const { user, org, notifications } of members.nodes) {
    mail(tx, user.email, `Waiting for you at ${org.name}`, notifications.nodes.map(({ text }) => text).join("\n"));
  }
  if (members.pageInfo.hasNextPage) tx.later("sendDigests", { before, after: members.pageInfo.endCursor });
};

/** A job replaces the earlier one of its key, so a user has one reminder for each issue. */
function keyOf({ issue, user }: Pick<Reminder, "issue" | "user">) {
  return `reminder:${user}:${issue}`;
}
