// The tracker's functions and triggers. `tx.run` has the caller's rights. `tx.admin` has all rights, so a function
// checks its caller before it writes with it.

import type { Functions, Tx } from "./app.d";
import { mail, SITE, userId } from "./calls";

export * from "./reminders";

/** The most records that one list returns, or one createXs takes. */
const PAGE_MAX = 1000;

// Accounts

export const sendAccountMail: Functions["sendAccountMail"] = ({ to, kind, token }, tx) => {
  if (kind === "VERIFY") mail(tx, to, "Confirm your address", `${SITE}/verify#${token}`);
  else if (kind === "RESET") mail(tx, to, "Choose a new password", `${SITE}/reset#${token}`);
};

export const changeEmail: Functions["changeEmail"] = async ({ email }, tx) => {
  const token = tx.token();
  await tx.admin(
    `mutation ($me: ID!, $email: Email!, $token: String!) {
      deleteEmailChanges(where: { user: { id: { eq: $me } } }) { affectedCount }
      createEmailChange(data: { user: { connect: { id: $me } }, email: $email, token: $token }) {
        emailChange { id }
      }
    }`,
    { me: userId(tx), email, token },
  );
  mail(tx, email, "Confirm your new address", `${SITE}/confirm#${token}`);
  return true;
};

export const confirmEmail: Functions["confirmEmail"] = async ({ token }, tx) => {
  const { emailChange: change } = await tx.admin(
    `query ($token: String!) { emailChange(by: { token: $token }) { id email user { id email } } }`,
    { token },
  );
  if (!change || change.user.id !== tx.user?.id) return tx.fail("INVALID_TOKEN", "This link is not valid.");

  const { user: holder } = await tx.admin(
    `query ($email: Email!) { user(by: { email: $email }) { id } }`,
    { email: change.email },
  );
  if (holder) return tx.fail("TAKEN", "This address has an account already.");

  // A new login counts as not verified, unless the same write says otherwise.
  await tx.admin(
    `mutation ($id: ID!, $me: ID!, $email: Email!, $now: DateTime!) {
      deleteEmailChange(by: { id: $id }) { deletedId }
      updateUser(by: { id: $me }, data: { email: $email, verifiedAt: $now }) { user { id } }
    }`,
    { id: change.id, me: userId(tx), email: change.email, now: tx.now },
  );
  mail(tx, change.user.email, "Your address has changed", `You now sign in as ${change.email}.`);
  return change.user.id;
};

// Organisations

export const foundOrg: Functions["foundOrg"] = async ({ name }, tx) => {
  const { createOrg } = await tx.admin(
    `mutation ($me: ID!, $name: String!) {
      createOrg(data: { name: $name, members: { create: [{ role: OWNER, user: { connect: { id: $me } } }] } }) {
        org { id }
      }
    }`,
    { me: userId(tx), name },
  );
  return createOrg.org;
};

export const invite: Functions["invite"] = async ({ org, email, role }, tx) => {
  email = email.toLowerCase();
  const { sender, invitee } = await tx.run(
    `query ($org: ID!, $me: ID!, $email: String!) {
      sender: member(by: { org_user: { org: $org, user: $me } }) { id role org { name } }
      invitee: members(where: { org: { id: { eq: $org } }, user: { email: { eq: $email } } }) { totalCount }
    }`,
    { org, me: userId(tx), email },
  );
  if (sender?.role !== "OWNER") return tx.fail("NOT_ALLOWED", "Only an owner can invite.");
  if (invitee.totalCount > 0) return tx.fail("ALREADY_MEMBER", "This user is a member already.");

  const token = tx.token();
  const { createInvitation } = await tx.admin(
    `mutation ($org: ID!, $email: String!, $data: InvitationCreate!) {
      deleteInvitations(where: { org: { id: { eq: $org } }, email: { eq: $email } }) { affectedCount }
      createInvitation(data: $data) { invitation { id } }
    }`,
    { org, email, data: { org: { connect: { id: org } }, sender: { connect: { id: sender.id } }, email, role, token } },
  );
  mail(tx, email, "You are invited", `Join ${sender.org?.name}: ${SITE}/join#${token}`);
  return createInvitation.invitation;
};

export const invitingOrg: Functions["invitingOrg"] = async ({ token }, tx) => {
  const invitation = await findInvitation(tx, token);
  return invitation?.org.name ?? null;
};

export const acceptInvitation: Functions["acceptInvitation"] = async ({ token }, tx) => {
  const invitation = await findInvitation(tx, token);
  if (!invitation) return tx.fail("INVALID_TOKEN", "This invitation is not valid.");
  const { me } = await tx.run(`{ me { email } }`);
  if (me?.email !== invitation.email) return tx.fail("WRONG_ADDRESS", "This invitation is for another address.");

  await tx.admin(
    `mutation ($id: ID!, $org: ID!, $me: ID!, $role: Role!) {
      deleteInvitation(by: { id: $id }) { deletedId }
      upsertMember(
        by: { org_user: { org: $org, user: $me } }
        create: { org: { connect: { id: $org } }, user: { connect: { id: $me } }, role: $role }
      ) { created }
    }`,
    { id: invitation.id, org: invitation.org.id, me: userId(tx), role: invitation.role },
  );
  return invitation.org.id;
};

/** An invitation is valid while its sender is an owner. */
async function findInvitation(tx: Tx, token: string) {
  const { invitation } = await tx.admin(
    `query ($token: String!) { invitation(by: { token: $token }) { id email role org { id name } sender { role } } }`,
    { token },
  );
  return invitation?.sender.role === "OWNER" ? invitation : null;
}

// Issues

export const openIssue: Functions["openIssue"] = async ({ team, title, body }, tx) => {
  const { members } = await tx.run(
    `query ($team: ID!, $me: ID!) {
      members(where: {
        user: { id: { eq: $me } }, role: { ne: GUEST }, org: { teams: { some: { id: { eq: $team } } } }
      }) { totalCount }
    }`,
    { team, me: userId(tx) },
  );
  if (members.totalCount === 0) return tx.fail("NOT_ALLOWED", "You cannot open issues in this team.");

  // Concurrent calls take turns at this record, and one that fails gives its number back.
  const { updateTeam } = await tx.admin(
    `mutation ($team: ID!) { updateTeam(by: { id: $team }, increment: { lastNumber: 1 }) { team { lastNumber } } }`,
    { team },
  );
  const { createIssue } = await tx.admin(
    `mutation ($data: IssueCreate!) { createIssue(data: $data) { issue { id } } }`,
    { data: { team: { connect: { id: team } }, number: updateTeam.team.lastNumber, title, body } },
  );
  return createIssue.issue;
};

// Triggers run before the commit of every write to issues, by any API. Each gets all changes of that write.

export const checkAndNotifyAssignees: Functions["checkAndNotifyAssignees"] = async (changes, tx) => {
  const assigned = changes.filter(({ before, after }) => after?.assignee && after.assignee.id !== before?.assignee?.id);
  for (const page of pages(assigned)) {
    const { issues } = await tx.admin(
      `query ($ids: [ID!]!, $first: Int!) {
        issues(where: { id: { in: $ids } }, first: $first) {
          nodes { id number title team { key org { id } } assignee { id org { id } user { id } } }
        }
      }`,
      { ids: page.map(({ id }) => id), first: page.length },
    );
    const data = [];
    for (const { id, number, title, team, assignee } of issues.nodes) {
      if (assignee?.org.id !== team.org.id) return tx.fail("NOT_A_MEMBER", "The assignee is in another organisation.");
      if (assignee.user.id === tx.user?.id) continue;
      const text = `${team.key}-${number} was assigned to you: ${title}`;
      data.push({ to: { connect: { id: assignee.id } }, issue: { connect: { id } }, text });
    }
    await tx.admin(
      `mutation ($data: [NotificationCreate!]!) { createNotifications(data: $data) { affectedCount } }`,
      { data },
    );
  }
};

export const logActivity: Functions["logActivity"] = async (changes, tx) => {
  const actor = tx.user?.id ? { connect: { id: tx.user.id } } : undefined;
  const entries = changes.flatMap(({ id, before, after }) => {
    const texts = [];
    if (!before) texts.push("opened the issue");
    if (before && after) {
      if (after.title !== before.title) texts.push(`changed the title from "${before.title}" to "${after.title}"`);
      if (after.body !== before.body) texts.push("edited the description");
      if (after.status !== before.status) texts.push(`moved it from ${before.status} to ${after.status}`);
      if (after.assignee?.id !== before.assignee?.id) texts.push(after.assignee ? "assigned it" : "unassigned it");
    }
    return texts.map((text) => ({ issue: { connect: { id } }, actor, text }));
  });
  for (const data of pages(entries)) {
    await tx.admin(
      `mutation ($data: [ActivityCreate!]!) { createActivities(data: $data) { affectedCount } }`,
      { data },
    );
  }
};

function* pages<T>(list: T[]) {
  for (let start = 0; start < list.length; start += PAGE_MAX) yield list.slice(start, start + PAGE_MAX);
}
