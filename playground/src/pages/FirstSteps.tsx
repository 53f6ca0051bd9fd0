//! What every page says of an empty database, and the ways out of it: a file, a form, or the example.

import { href } from '../router';
import { chooseFiles, offerFiles, useFileDrop } from '../ui/file-drop';
import './first-steps.css';

/** `compact` is one line, above a page that has other things to show. */
export function FirstSteps({ compact }: { compact?: boolean }) {
  const isOver = useFileDrop(offerFiles);
  const choose = (
    <button type="button" class="run" onClick={chooseFiles}>
      Choose a file
    </button>
  );
  if (compact) {
    return (
      <p class="note first-note" data-over={isOver ? '' : undefined}>
        <span>
          <b>This database is empty.</b> Drop a CSV or JSON file here to begin.
        </span>
        {choose}
        <a href={href('schema')}>Start from the example</a>
      </p>
    );
  }
  return (
    <div class="first-page">
      <section aria-label="First steps">
        <h2>This database is empty</h2>
        <p>Give it a schema, and it serves your data by GraphQL, REST and SQL.</p>
        <div class="first-drop" data-over={isOver ? '' : undefined}>
          <svg viewBox="0 0 132 48" width="132" height="48" aria-hidden="true">
            <path d="M5 3h20l10 10v32H5zM25 3v10h10M12 23h16M12 30h16M12 37h10M48 24h24M66 18l6 6-6 6" />
            <path d="M85 7h42v34H85zM85 17h42M85 25h42M85 33h42M99 17v24M113 17v24" />
          </svg>
          <b>Drop a CSV or JSON file</b>
          <span>You see the proposed schema before anything is written.</span>
          {choose}
        </div>
        <div class="first-ways">
          <a href={href('schema', '', { new: 'collection' })}>
            <b>Create a collection</b>
            <span>Name its fields in a form.</span>
          </a>
          <a href={href('schema')}>
            <b>Start from the example</b>
            <span>Artists, albums and tracks, with relations.</span>
          </a>
        </div>
      </section>
    </div>
  );
}
