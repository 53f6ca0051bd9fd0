//! The operations that run now, each of which can be cancelled, and the slowest since the node started.

import { useEffect, useMemo, useState } from 'preact/hooks';
import type { OperationCost } from '../../api/admin';
import { hasCode, messageOf, NoAnswer } from '../../api/errors';
import { cancelOperation, type Activity as Found, loadActivity, type RunningOperation } from '../../api/running';
import { href } from '../../router';
import { privileges } from '../../state/session';
import { Card } from '../../ui/Card';
import { FormDialog } from '../../ui/FormDialog';
import { toast } from '../../ui/Toast';
import { count } from '../../words';
import { millis, nameOf } from '../indexes/costly';

const INTERVAL_MS = 1_000;
const TIMEOUT_MS = 10_000;
const SLOW_MAX = 6;
const RUNNING_MAX = 50;

function useActivity(): { found?: Found; error?: string } {
  const [state, setState] = useState<{ found?: Found; error?: string }>({});
  const cluster = privileges.value?.clusterAdmin === true;
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      try {
        const found = document.hidden ? undefined : await loadActivity({ cluster }, AbortSignal.timeout(TIMEOUT_MS));
        if (isCurrent && found) setState({ found });
      } catch (failure) {
        if (isCurrent)
          setState({ error: failure instanceof NoAnswer ? 'The server does not respond.' : messageOf(failure) });
        // A rejected credential is not sent again: the server limits the failed attempts of an address.
        if (hasCode(failure, 'UNAUTHENTICATED')) return;
      }
      if (isCurrent) timer = setTimeout(poll, INTERVAL_MS);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [cluster]);
  return state;
}

export function Activity() {
  const { found, error } = useActivity();
  const [asked, ask] = useState<RunningOperation>();
  const running = found?.runningOperations;
  const waiting = !found && <p class={error ? 'empty bad' : 'empty'}>{error ?? 'Loading'}</p>;
  const badge = running && (
    <span class="badge" data-tone={running.length > 0 ? 'warn' : undefined}>
      {running.length} running
    </span>
  );
  return (
    <div class="cards whole">
      <Card title="Running operations" id="overview-running" aside={badge}>
        {waiting || <Running operations={running ?? []} onCancel={ask} />}
      </Card>
      <Card title="Slow operations" id="overview-slow" aside={<a href={href('indexes')}>Plans and indexes</a>}>
        {waiting || <Slow costs={found?.costliestOperations ?? []} />}
        {found?.costliestOperations.length ? (
          <p class="muted slowest-note">The playground's own operations count too.</p>
        ) : null}
      </Card>
      {asked && <CancelDialog operation={asked} onClose={() => ask(undefined)} />}
    </div>
  );
}

const titleOf = ({ name }: RunningOperation) => name || 'an unnamed operation';

function Running({ operations, onCancel }: { operations: RunningOperation[]; onCancel(one: RunningOperation): void }) {
  if (operations.length === 0)
    return (
      <p class="empty">An operation that runs on this node for more than 100 ms appears here, and can be cancelled.</p>
    );
  return (
    <ul class="entries running" aria-label="Longest running first" tabIndex={0}>
      {operations.slice(0, RUNNING_MAX).map(one => (
        <li key={one.id}>
          <span class="grow">
            <b>{one.name || 'unnamed'}</b>{' '}
            <span class="muted">
              {one.protocol} · {one.caller} · {one.database}
            </span>
            <small class="ellipsis">{one.text}</small>
          </span>
          <span class="number">{millis(one.elapsedMicros)}</span>
          {one.cancelled ? (
            <span class="badge">stopping</span>
          ) : (
            <button type="button" class="plain" aria-label={`Cancel ${titleOf(one)}`} onClick={() => onCancel(one)}>
              Cancel
            </button>
          )}
        </li>
      ))}
    </ul>
  );
}

function CancelDialog({ operation, onClose }: { operation: RunningOperation; onClose(): void }) {
  const cancel = async () =>
    toast(
      (await cancelOperation(operation.id))
        ? 'The operation is being cancelled.'
        : 'The operation had already finished.',
    );
  return (
    <FormDialog title={`Stop ${titleOf(operation)}?`} action="Stop it" destructive onSubmit={cancel} onClose={onClose}>
      <p>
        It was sent by <b>{operation.caller}</b> from {operation.address} to <b>{operation.database}</b>. Its client
        gets an error, and it writes nothing, unless its commit or schema change is under way.
      </p>
      <pre class="running-text" role="group" aria-label="Its text, without values" tabIndex={0}>
        {operation.text}
      </pre>
    </FormDialog>
  );
}

function Slow({ costs }: { costs: OperationCost[] }) {
  const slowest = useMemo(
    () => costs.toSorted((a, b) => Number(b.p99Micros) - Number(a.p99Micros)).slice(0, SLOW_MAX),
    [costs],
  );
  if (slowest.length === 0)
    return <p class="empty">This node has run no GraphQL operation in this database since it started.</p>;
  return (
    <table class="grid slowest" aria-label="Slow operations">
      <thead>
        <tr>
          <th scope="col">operation</th>
          {['runs', 'median', 'p99'].map(name => (
            <th key={name} scope="col" class="number">
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {slowest.map(cost => (
          <tr key={`${cost.operationName} ${cost.document}`}>
            <td title={cost.document}>{nameOf(cost)}</td>
            <td class="number">{count(cost.calls)}</td>
            <td class="number">{millis(cost.p50Micros)}</td>
            <td class="number">{millis(cost.p99Micros)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
