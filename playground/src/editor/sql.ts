//! The language of the SQL console: PostgreSQL's, with completion of this database's tables and columns.

import type { CompletionContext } from '@codemirror/autocomplete';
import { PostgreSQL, sql } from '@codemirror/lang-sql';
import { syntaxTree } from '@codemirror/language';
import { Compartment, type Extension } from '@codemirror/state';
import type { EditorView } from '@codemirror/view';
import type { SqlTable } from '../api/sql';

export { closeCompletion } from '@codemirror/autocomplete';

const language = new Compartment();

function support(tables: readonly SqlTable[]): Extension {
  const schema = Object.fromEntries(
    tables.map(({ name, columns }) => [
      name,
      columns.map(column => ({ label: column.name, detail: column.type, type: 'property' })),
    ]),
  );
  const own = sql({ dialect: PostgreSQL, schema, upperCaseKeywords: true });
  // The library completes a column only after its table and a dot.
  const autocomplete = (context: CompletionContext) => {
    const word = context.matchBefore(/[\w.]*/);
    if (!word || word.text.includes('.') || (word.text === '' && !context.explicit)) return null;
    if (/String|Comment|Quoted/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
    const words = new Set(context.state.doc.toString().toLowerCase().match(/\w+/g));
    const options = tables.filter(table => words.has(table.name)).flatMap(table => schema[table.name] ?? []);
    return { from: word.from, options: options.map(one => ({ ...one, boost: 1 })), validFor: /^\w*$/ };
  };
  return [own, own.language.data.of({ autocomplete })];
}

export const sqlLanguage = (tables: readonly SqlTable[]): Extension => language.of(support(tables));

export function setTables(view: EditorView, tables: readonly SqlTable[]): void {
  view.dispatch({ effects: language.reconfigure(support(tables)) });
}
