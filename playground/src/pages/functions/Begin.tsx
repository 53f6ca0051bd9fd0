//! What a database without a module shows: the three steps to a first function.

import { database, MAIN } from '../../api/connection';
import { Card } from '../../ui/Card';
import { copyText } from '../../ui/copy';
import { toast } from '../../ui/Toast';

const STEPS = [
  {
    title: '1. Declare it in schema.graphql',
    code: 'extend type Query {\n  greeting(name: String!): String! @function(role: "public")\n}',
  },
  {
    title: '2. Write it in app.js',
    code: "export function greeting({ name }, tx) {\n  console.log('greeting', name);\n  return 'Hello, ' + name;\n}",
  },
  {
    title: '3. Apply both',
    code: `vivarium schema apply schema.graphql --functions app.js${database === MAIN ? '' : ` --database ${database}`}`,
  },
];

const copy = async (code: string) => toast((await copyText(code)) ? 'Copied.' : 'Could not copy. Select the text.');

export function Begin() {
  return (
    <div class="sheet">
      <div class="functions-begin">
        <div class="empty">
          <h2>No functions yet</h2>
          <p>
            A function is JavaScript that runs in the transaction of an operation. Clients, triggers, webhooks and
            schedules can call it.
          </p>
        </div>
        {STEPS.map(({ title, code }) => (
          <Card
            key={title}
            title={title}
            aside={
              <button type="button" class="ghost" onClick={() => void copy(code)}>
                Copy
              </button>
            }
          >
            <pre>{code}</pre>
          </Card>
        ))}
        <p class="muted">
          While you work, <code>vivarium serve --dev --schema schema.graphql --functions app.js</code> applies both
          files whenever you save.
        </p>
      </div>
    </div>
  );
}
