//! The database switcher. Only a cluster admin may list databases; other callers type a name.

import { database, homeOf } from '../api/connection';
import { isActive, loadDatabases } from '../api/databases';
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
  const { value: all, error } = useLoaded(async () => (canList ? loadDatabases() : undefined), [canList]);
  const names = all?.filter(isActive).map(one => one.name);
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
          <a href={href('databases')} onClick={closeDialog}>
            Create and manage databases
          </a>
        ) : (
          'The default database is main. Only a cluster admin can list the others.'
        )}
      </p>
    </FormDialog>
  );
}
