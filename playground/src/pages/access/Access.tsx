//! The Access page: rules, keys, users and the audit log.

import { loadGrants, loadKeys } from '../../api/access';
import { href, replace, route } from '../../router';
import { health } from '../../state/server';
import { session } from '../../state/session';
import { Tabs } from '../../ui/Tabs';
import { useLoaded } from '../../ui/useLoaded';
import { Audit } from './Audit';
import { Keys } from './Keys';
import { Rules } from './Rules';
import { Summary } from './Summary';
import { Users } from './Users';
import './rules.css';

const SECTIONS = [
  { id: 'rules', name: 'Rules' },
  { id: 'keys', name: 'Keys' },
  { id: 'users', name: 'Users' },
  { id: 'audit', name: 'Audit log' },
];

export default function Access() {
  const section = SECTIONS.find(one => one.id === route.value.rest)?.id ?? 'rules';
  const keys = useLoaded(loadKeys, [section, session.value]);
  const grants = useLoaded(loadGrants, [health.value?.schema.version]);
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
      <div class="access-body">
        <div class="access-section">
          {section === 'rules' && <Rules grants={grants} />}
          {section === 'keys' && <Keys keys={keys} />}
          {section === 'users' && <Users />}
          {section === 'audit' && <Audit />}
        </div>
        <Summary grants={grants.value} keys={keys.value} showsAudit={section !== 'audit'} />
      </div>
    </div>
  );
}
