//! Every index: over what, of which kind, whether queries may read it, how large it is, and how often it is read.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { indexes as askIndexes, type Index, indexSizes, indexUsages, type Size, type Usage } from '../../api/admin';
import { timeText } from '../../moment';
import { href } from '../../router';
import { keepCounting } from '../../state/counts';
import { health, returned } from '../../state/server';
import { Sparkline } from '../../ui/Sparkline';
import { useLoaded } from '../../ui/useLoaded';
import { count, counted, size as sizeText } from '../../words';

/** Between two looks at how often indexes are read. */
const LOOK_EVERY_MS = 5000;
const KINDS = { VALUE: 'index', TRIGRAMS: 'trigram', WORDS: 'search', POINT: 'geo' } as const;

export function IndexTable() {
  const [sizes, setSizes] = useState<ReadonlyMap<string, Size>>();
  const {
    value,
    error: trouble,
    reload,
  } = useLoaded(() => Promise.all([askIndexes(), indexUsages()]), [health.value?.schema.version]);
  const [found, usages] = value ?? [];
  useEffect(() => {
    if (!value && !trouble) return;
    const timer = setInterval(() => document.hidden || reload(), LOOK_EVERY_MS);
    return () => clearInterval(timer);
  }, [value, trouble]);
  // On its own: counting may take a moment, and what there is to see need not wait.
  const ready = found?.filter(index => index.ready).length;
  useEffect(
    () => (found ? keepCounting(indexSizes, setSizes) : undefined),
    [ready, health.value?.schema.version, returned.value],
  );
  const sorted = useMemo(() => found?.toSorted((a, b) => a.collection.localeCompare(b.collection)), [found]);
  return (
    <>
      <div class="bar">
        <b class="title grow">Indexes</b>
        <a href={href('schema')}>Add one in the schema</a>
      </div>
      {trouble && <p class="note bad-note">{trouble}</p>}
      <div class="grow scroll" role="region" aria-label="Indexes" tabIndex={0}>
        {sorted && sorted.length > 0 && (
          <table class="grid" aria-label="Indexes">
            <thead>
              <tr>
                <th scope="col">collection</th>
                <th scope="col">fields</th>
                <th scope="col">kind</th>
                <th scope="col">state</th>
                <th scope="col" class="number">
                  entries
                </th>
                <th scope="col" class="number">
                  size of keys
                </th>
                <th scope="col" class="number" title="Operations that read it, on this node since it started">
                  reads
                </th>
                <th scope="col">last hour</th>
              </tr>
            </thead>
            <tbody>
              {sorted.map(index => (
                <Row
                  key={`${index.collection} ${index.name}`}
                  index={index}
                  size={sizes?.get(`${index.collection} ${index.name}`)}
                  usage={usages?.get(`${index.collection} ${index.name}`)}
                />
              ))}
            </tbody>
          </table>
        )}
        {sorted?.length === 0 && (
          <div class="empty">
            <h2>No indexes yet</h2>
            <p>
              Add <code>@index</code> or <code>@unique</code> to a field in the schema, and filters on it need no scan.
            </p>
          </div>
        )}
      </div>
    </>
  );
}

function Row({ index, size, usage }: { index: Index; size?: Size; usage?: Usage }) {
  const more = size && !size.whole ? '> ' : '';
  return (
    <tr>
      <td>
        <a href={href('data', index.collection)}>{index.collection}</a>
      </td>
      <td class="mono">{index.fields.join(', ')}</td>
      <td>{index.unique ? 'unique' : index.relation ? 'relation' : KINDS[index.kind]}</td>
      <td>{index.ready ? <span class="ok">● ready</span> : <span class="warn">◌ building</span>}</td>
      <td class="number">{size && more + count(size.rows)}</td>
      <td class="number">{size && more + sizeText(Number(size.keyBytes))}</td>
      <td class="number" title={usage && lastUse(usage)}>
        {usage && count(Number(usage.operations))}
      </td>
      <td>{usage && <Sparkline counts={usage.perMinute} label={lastHour(usage)} />}</td>
    </tr>
  );
}

const lastUse = ({ lastMicros }: Usage) =>
  lastMicros ? `Last read ${timeText(lastMicros)}` : 'Not read since this server started';

function lastHour({ perMinute }: Usage): string {
  const reads = perMinute.reduce((sum, count) => sum + count, 0);
  return reads === 0 ? 'Not read in the last hour' : `${counted(reads, 'read')} in the last hour`;
}
