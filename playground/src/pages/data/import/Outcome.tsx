//! What came of an import, and its rejected rows.

import { useState } from 'preact/hooks';
import { messageOf } from '../../../api/errors';
import type { Imported, Preview, ReadOptions } from '../../../api/files';
import { saveFile } from '../../../ui/download';
import { count, counted } from '../../../words';
import { rejectedObjects, rejectedRows, textOf } from '../rejected';

/** Writes the rejected rows into a file of their own. */
export async function saveRejected(file: File, preview: Preview, { rejects }: Imported, { encoding }: ReadOptions) {
  const titles = preview.columns.map(column => column.title);
  const text = await textOf(file, encoding);
  const rows = titles.length > 0 ? rejectedRows(text, titles, rejects) : rejectedObjects(text, rejects);
  if (!rows) throw new Error('These rows cannot be separated from the others. Edit the file instead.');
  const name = file.name.replace(/\.gz$/i, '').replace(/(\.\w+)?$/, '.rejected$1');
  // Spreadsheets read UTF-8 where a mark says so.
  saveFile(name, titles.length > 0 ? ['\ufeff', rows] : [rows]);
}

/** The result in a sentence or two, for an import whose dialog is closed. */
export function tellImported({ created, there, updated, rejected, question }: Imported): string {
  const parts = [
    counted(created, 'new record'),
    updated > 0 && `${count(updated)} updated`,
    there > 0 && `${count(there)} already there`,
    rejected > 0 && `${count(rejected)} rejected`,
    question && 'stopped at a question',
  ];
  return `${parts.filter(Boolean).join(', ')}.${rejected > 0 || question ? ' Import it again to see why.' : ''}`;
}

export function Outcome({ done, save }: { done: Imported; save(): Promise<void> }) {
  const { created, there, differ, updated, rejected, rejects } = done;
  const [fault, setFault] = useState('');
  return (
    <>
      <p role="status">
        <b class="ok">{counted(created, 'new record')}</b>
        {updated > 0 && ` · ${count(updated)} updated`}
        {there > 0 && ` · ${count(there)} already there`}
        {differ > 0 && `, ${count(differ)} of them with other values`}
        {rejected > 0 && <b class="bad"> · {count(rejected)} rejected</b>}
      </p>
      {rejected > 0 && (
        <>
          <p class="muted">
            Correct the rejected lines and import the file again under the same name. Lines that you leave unchanged are
            not imported twice.
          </p>
          <p>
            <button type="button" class="plain" onClick={() => save().catch(error => setFault(messageOf(error)))}>
              Download {rejected > rejects.length ? `the first ${count(rejects.length)}` : 'the'} rejected rows
            </button>
          </p>
          {fault && (
            <p class="bad" role="alert">
              {fault}
            </p>
          )}
        </>
      )}
      {rejects.length > 0 && (
        <ul class="errors all" aria-label="Rejected">
          {rejects.map(({ line, field, reason, problem }) => (
            <li key={line}>
              <b class="mono">
                Line {count(line)}
                {field && `, ${field}`}
              </b>{' '}
              <span>{problem ?? reason}</span>
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
