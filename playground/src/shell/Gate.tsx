//! Shows a page if the caller can use it, and otherwise the reason and the way out.

import type { ComponentChildren } from 'preact';
import { credential, database, forgetCredentials } from '../api/connection';
import type { Page } from '../pages';
import { trouble } from '../state/server';
import { isAdmin, isMonitor, privileges, refusal, session, viewRefusal } from '../state/session';
import { openDialog } from './dialogs';
import { callerName } from './SignIn';

const NEEDS = {
  admin: { isMet: () => isAdmin.value, key: 'an admin key', lack: 'without the role admin' },
  monitor: { isMet: () => isMonitor.value, key: 'a cluster admin or monitor key', lack: 'which is neither' },
  'admin or monitor': {
    isMet: () => isAdmin.value || isMonitor.value,
    key: 'an admin or monitor key',
    lack: 'which is neither',
  },
  'cluster admin': {
    isMet: () => privileges.value?.clusterAdmin,
    key: 'a cluster admin key',
    lack: 'which cannot manage the cluster',
  },
};

export function Gate({ page, children }: { page: Page; children: ComponentChildren }) {
  if (page.isPublic) return <>{children}</>;
  if (refusal.value) return <Refused status={refusal.value.status} message={refusal.value.message} />;
  // Sessions need a leader. The state of the cluster does not, and is needed most when there is none.
  if (!session.value && trouble.value && page.needs?.endsWith('monitor')) return <>{children}</>;
  if (!session.value) return <p class="pad muted">{trouble.value || 'Loading'}</p>;
  if (page.needs && !NEEDS[page.needs].isMet()) {
    const { key, lack } = NEEDS[page.needs];
    const caller = credential() ? `You are signed in as ${callerName()}, ${lack}.` : 'You are not signed in.';
    const rest = isAdmin.value ? '' : ' Query, Data and Live show what the rules allow you.';
    return (
      <Notice title={`The ${page.name} page needs ${key}`} text={caller + rest}>
        <SignInButton />
      </Notice>
    );
  }
  if (viewRefusal.value && !page.needs) return <Notice title="This view is not available" text={viewRefusal.value} />;
  return <>{children}</>;
}

function Refused({ status, message }: { status: number; message: string }) {
  const kind = credential()?.kind;
  const [title, text] =
    status !== 401
      ? [`Cannot open the database ${database}`, message]
      : {
          none: [`Sign in to ${database}`, 'This database requires a key or an account.'],
          session: ['Your session has ended', 'It has expired or was signed out. Sign in again to continue.'],
          key: [
            `Your key is not valid for ${database}`,
            'It has expired, was revoked, or belongs to another database.',
          ],
        }[kind ?? 'none'];
  return (
    <Notice title={title as string} text={text as string}>
      {status === 401 && <SignInButton />}
      <button type="button" class="plain" onClick={() => openDialog('database')}>
        Switch database
      </button>
      {kind && (
        <button type="button" class="ghost" onClick={forgetCredentials}>
          Sign out
        </button>
      )}
    </Notice>
  );
}

function Notice({ title, text, children }: { title: string; text: string; children?: ComponentChildren }) {
  return (
    <section class="gate form" role="alert">
      <h1>{title}</h1>
      <p class="muted">{text}</p>
      <div class="related">{children}</div>
    </section>
  );
}

function SignInButton() {
  return (
    <button type="button" class="run" onClick={() => openDialog('sign-in')}>
      Sign in
    </button>
  );
}

/** On the pages that work without a credential. */
export function AnonymousBanner({ page }: { page: Page }) {
  if (!session.value || session.value.admin || credential() || page.needs || page.isPublic) return null;
  return (
    <p class="note">
      <span class="grow">
        <b>You are not signed in.</b> You see only what the rules open to the public.
      </span>
      <SignInButton />
    </p>
  );
}
