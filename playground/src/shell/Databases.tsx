//! The database switcher. Only a cluster admin may list databases; other callers type a name.

import { loadDatabases } from '../api/access';
import { database, homeOf } from '../api/connection';
import { href, route } from '../router';
import { privileges } from '../state/session';
import { FormDialog, TextField } from '../ui/FormDialog';
import { useLoaded } from '../ui/useLoaded';
import { closeDialog } from './dialogs';

function open(name: string): void {
  if (name === database) closeDialog();
  else location.assign(homeOf(name) + href(route.value.page));
}

export function DatabaseDialog() {
  const canList = privileges.value?.clusterAdmin;
  const { value: names, error } = useLoaded(async () => (canList ? loadDatabases() : undefined), [canList]);
  return (
    <FormDialog
      title="Switch database"
      action="Open"
      onSubmit={values => open(values('database').trim())}
      onClose={closeDialog}
    >
      <TextField label="Name" name="database" suggestions={names} />
      {names && (
        <ul class="entries" aria-label="Databases">
          {names.map(name => (
            <li key={name}>
              <button type="button" class="open mono" onClick={() => open(name)}>
                {name}
              </button>
              {name === database && <span class="muted">current</span>}
            </li>
          ))}
        </ul>
      )}
      {error && <p class="bad">{error}</p>}
      <p class="muted">
        {canList ? (
          <>
            Add one with <code>vivarium database create NAME</code>.
          </>
        ) : (
          'The default database is main. Only a cluster admin can list the others.'
        )}
      </p>
    </FormDialog>
  );
}
