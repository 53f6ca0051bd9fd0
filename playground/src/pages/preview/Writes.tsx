//! What a mutation would write, by collection, as the server has previewed it.

import { useEffect, useState } from 'preact/hooks';
import type { PreviewedChange } from '../../api/preview';
import { FieldDiff } from '../../ui/FieldDiff';
import { Prose } from '../../ui/Prose';
import { count, counted } from '../../words';
import { effectOf } from '../past/commits';
import { SIGNS, TONES } from '../past/Tally';
import { markSeen, type Shown, shownDifferencesOf } from './shown';
import './preview.css';

/** Drawn at a time. */
const RECORDS_PAGE = 25;
const LINKS_SHOWN_MAX = 20;
const VALUE_CHARS_MAX = 2_000;

export type Verbs = Record<PreviewedChange['kind'], string>;
const VERBS: Verbs = { CREATED: 'create', UPDATED: 'update', DELETED: 'delete' };

export const PROVISIONAL = 'set by the commit';

interface Props {
  preview: Shown;
  verbs?: Verbs;
  /** The id of a record whose change is shown elsewhere. */
  except?: string;
}

export function Writes({ preview, verbs = VERBS, except }: Props) {
  useEffect(() => markSeen(preview), [preview]);
  const changes = preview.changes.filter(change => change.id !== except);
  const jobs = preview.jobs.map(({ kind, name }) => (kind === 'CALL' ? `the job ${name}` : `a request to ${name}`));
  const timesOf = (job: string) => jobs.filter(one => one === job).length;
  const queued = [...new Set(jobs)].map(job => (timesOf(job) > 1 ? `${job} (${count(timesOf(job))} times)` : job));
  return (
    <div class="previewed">
      {[...new Set(changes.map(change => change.collection))].map(name => (
        <Part
          key={name}
          preview={preview}
          verbs={verbs}
          name={name}
          changes={changes.filter(one => one.collection === name)}
        />
      ))}
      {preview.omitted.map(({ collection, kind, count: records }) => (
        <p key={`${collection} ${kind}`} class="warn">
          Not listed: {verbs[kind]} {counted(records, 'more record')} of {collection}.
        </p>
      ))}
      {queued.length > 0 && <p>It queues {queued.join(', ')}.</p>}
      {preview.writesBuckets && <p>It writes key-value pairs.</p>}
      {preview.warnings.map(warning => (
        <p key={warning} class="warn">
          <Prose text={warning} />
        </p>
      ))}
    </div>
  );
}

interface PartProps {
  preview: Shown;
  verbs: Verbs;
  name: string;
  changes: readonly PreviewedChange[];
}

function Part({ preview, verbs, name, changes }: PartProps) {
  const [shown, setShown] = useState(RECORDS_PAGE);
  return (
    <section aria-label={name}>
      <h3>
        {name} <span class="muted">{counted(changes.length, 'record')}</span>
      </h3>
      <ul>
        {changes.slice(0, shown).map(change => (
          <li key={change.id}>
            <span class="badge" data-tone={TONES[effectOf(change)]}>
              <span aria-hidden="true">{SIGNS[effectOf(change)]}</span> {verbs[change.kind]}
            </span>
            <span>
              <bdi>{preview.names.get(change.id) ?? change.id}</bdi>
              {change.byTrigger && <span class="muted"> by a trigger</span>}
            </span>
            <Fields preview={preview} change={change} />
          </li>
        ))}
      </ul>
      {changes.length > shown && (
        <button type="button" class="plain" onClick={() => setShown(shown + RECORDS_PAGE)}>
          Show more of the other {count(changes.length - shown)}
        </button>
      )}
    </section>
  );
}

/** "green, rare and 12 more". */
export function namesOf({ names }: Shown, ids: readonly string[]): string {
  const listed = ids.slice(0, LINKS_SHOWN_MAX).map(id => names.get(id) ?? id);
  return `${listed.join(', ')}${ids.length > listed.length ? ` and ${count(ids.length - listed.length)} more` : ''}`;
}

function Fields({ preview, change }: { preview: Shown; change: PreviewedChange }) {
  const decided = shownDifferencesOf(preview, change).filter(one => !change.provisional.includes(one.name));
  const provisional = change.provisional.filter(name => name !== 'id');
  return (
    <span class="previewed-fields">
      <FieldDiff differences={decided} charsMax={VALUE_CHARS_MAX} />
      {Object.entries(change.links).map(([name, { added, removed }]) => (
        <code key={name} class="mono diff">
          <span class="field">{name}</span> {added.length > 0 && <ins>+ {namesOf(preview, added)}</ins>}{' '}
          {removed.length > 0 && <del>{namesOf(preview, removed)}</del>}
        </code>
      ))}
      {provisional.length > 0 && (
        <span class="mono muted diff">
          {provisional.join(', ')}: {PROVISIONAL}
        </span>
      )}
      {change.kind === 'UPDATED' && !change.after && <span class="muted">The rules hide it afterwards.</span>}
    </span>
  );
}
