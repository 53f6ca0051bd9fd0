//! The Access page: rules, keys, users and the audit log.

import { loadKeys } from '../../api/access';
import { href, replace, route } from '../../router';
import { session } from '../../state/session';
import { Tabs } from '../../ui/Tabs';
import { useLoaded } from '../../ui/useLoaded';
import { Audit } from './Audit';
import { Keys } from './Keys';
import { Rules } from './Rules';
import { Users } from './Users';

const SECTIONS = [
  { id: 'rules', name: 'Rules' },
  { id: 'keys', name: 'Keys' },
  { id: 'users', name: 'Users' },
  { id: 'audit', name: 'Audit log' },
];

export default function Access() {
  const section = SECTIONS.find(one => one.id === route.value.rest)?.id ?? 'rules';
  const keys = useLoaded(loadKeys, [section, session.value]);
  return (
    <div class="page pane access">
      <h1 class="unseen">Access</h1>
      <div class="bar">
        <Tabs label="Sections" tabs={SECTIONS} value={section} onChange={id => replace('access', id)} />
      </div>
      {session.value?.open && keys.value && (
        <p class="note warn-note">
          <span>
            <b class="warn">⚠ This database is open.</b> Every program on the server's machine is an admin without a
            key.{' '}
            {keys.value.length > 0 ? (
              'The demo and --dev keep it open: start the server with vivarium serve to close it.'
            ) : (
              <>
                <a href={href('access', 'keys')}>Create the first key</a> to close it.
              </>
            )}
          </span>
        </p>
      )}
      {section === 'rules' && <Rules />}
      {section === 'keys' && <Keys keys={keys} />}
      {section === 'users' && <Users />}
      {section === 'audit' && <Audit />}
    </div>
  );
}
