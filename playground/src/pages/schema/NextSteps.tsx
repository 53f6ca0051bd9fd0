//! What leads on from the first schema of a database.

import { href } from '../../router';
import { collections } from '../../state/server';
import { chooseFiles } from '../../ui/file-drop';
import { UseInAppButton } from '../app/UseInAppButton';

export function NextSteps({ collection }: { collection: string }) {
  const served = collections.value.find(one => one.name === collection);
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
        {served && (
          <li>
            <UseInAppButton collection={served} class="link" />: code for TypeScript, Python, REST and SQL.
          </li>
        )}
      </ol>
    </section>
  );
}
