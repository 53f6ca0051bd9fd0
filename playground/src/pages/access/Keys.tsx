//! The list of API keys.

import { useState } from 'preact/hooks';
import type { Key } from '../../api/access';
import { Time } from '../../ui/Time';
import type { Loaded } from '../../ui/useLoaded';
import { CreateDialog, IssuedDialog, isOwn, RevokeDialog, RotateDialog } from './KeyDialogs';
import { Listing, millisOfMicros } from './Listing';

const COLUMNS = ['name', 'roles', 'valid in', 'created', 'expires', 'last used (UTC)', 'actions'];
/** The server's log warns from the same day on. */
const EXPIRY_WARNING_MS = 14 * 86_400_000;

export function Keys({ keys }: { keys: Loaded<Key[]> }) {
  const [dialog, setDialog] = useState<{ create?: true; rotate?: Key; revoke?: Key }>({});
  const close = () => {
    setDialog({});
    keys.reload();
  };
  return (
    <>
      <div class="bar wraps">
        <span class="grow muted">Keys identify services and admins.</span>
        <button type="button" class="run" disabled={!keys.value} onClick={() => setDialog({ create: true })}>
          New key
        </button>
      </div>
      <Listing label="Keys" columns={COLUMNS} error={keys.error} empty="No keys yet.">
        {keys.value?.map(key => (
          <tr key={`${key.database} ${key.name} ${key.rotated && key.expiresMicros}`}>
            <td>
              {key.name} <span class="muted">{key.rotated ? '(previous token)' : isOwn(key) && '(this tab)'}</span>
            </td>
            <td class="mono">{key.roles.join(', ')}</td>
            <td>{key.database ?? 'all databases'}</td>
            <td>
              <Time of={millisOfMicros(key.createdMicros)} precision="day" />
            </td>
            <td>{key.expiresMicros ? <Expiry millis={millisOfMicros(key.expiresMicros)} /> : 'never'}</td>
            <td>
              {key.lastUsedMicros ? new Date(millisOfMicros(key.lastUsedMicros)).toISOString().slice(0, 10) : '–'}
            </td>
            <td class="row-actions">
              {!key.rotated && (
                <>
                  <button
                    type="button"
                    class="ghost"
                    aria-label={`Rotate ${key.name}`}
                    onClick={() => setDialog({ rotate: key })}
                  >
                    Rotate
                  </button>
                  <button
                    type="button"
                    class="ghost"
                    aria-label={`Revoke ${key.name}`}
                    onClick={() => setDialog({ revoke: key })}
                  >
                    Revoke
                  </button>
                </>
              )}
            </td>
          </tr>
        ))}
      </Listing>
      {dialog.create && <CreateDialog isFirst={keys.value?.length === 0} onClose={close} />}
      {dialog.rotate && <RotateDialog apiKey={dialog.rotate} onClose={close} />}
      {dialog.revoke && <RevokeDialog apiKey={dialog.revoke} onClose={close} />}
      {!dialog.create && !dialog.rotate && <IssuedDialog />}
    </>
  );
}

function Expiry({ millis }: { millis: number }) {
  const leftMs = millis - Date.now();
  const day = <Time of={millis} precision="day" />;
  if (leftMs <= 0) return <span class="bad">✗ expired {day}</span>;
  return leftMs < EXPIRY_WARNING_MS ? <span class="warn">⚠ {day}</span> : <span>{day}</span>;
}
