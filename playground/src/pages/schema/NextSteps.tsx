//! What leads on from the first schema of a database.

import { href } from '../../router';
import { chooseFiles } from '../../ui/file-drop';

export function NextSteps({ collection }: { collection: string }) {
  return (
    <section class="next-steps" aria-label="Next steps">
      <h3>The API is ready</h3>
      <ol>
        <li>
          <a href={href('data', collection)}>Add records</a> in the grid, or{' '}
          <button type="button" class="link" onClick={chooseFiles}>
            import a file
          </button>
          .
        </li>
        <li>
          <a href={href('query')}>Run a query</a>: every collection has filters, mutations and live queries.
        </li>
        <li>
          <a href={href('schema', collection, { new: 'rule' })}>Add a rule</a>. Without one, only admins have access.
        </li>
        <li>
          <a href={href('query', '', { use: '' })}>Use it in your app</a>, from TypeScript, Python, REST or SQL.
        </li>
      </ol>
    </section>
  );
}
