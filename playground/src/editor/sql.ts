//! The language of the SQL console: PostgreSQL's, with completion of this database's tables and columns.

import type { CompletionContext } from '@codemirror/autocomplete';
import { PostgreSQL, sql } from '@codemirror/lang-sql';
import { syntaxTree } from '@codemirror/language';
import { Compartment, type Extension } from '@codemirror/state';
import type { EditorView } from '@codemirror/view';
import type { SqlTable } from '../api/sql';
import { DEFAULT_SCHEMA, tableLabel } from '../pages/sql/names';

export { closeCompletion } from '@codemirror/autocomplete';

const language = new Compartment();

const columnsOf = ({ columns }: SqlTable) =>
  columns.map(column => ({ label: column.name, detail: column.type, type: 'property' }));

/** The library splits a name at each dot that is not escaped. */
const keyOf = ({ schema, name }: SqlTable) => [schema, name].map(part => part.replaceAll('.', '\\.')).join('.');

function tablesIn(text: string, tables: readonly SqlTable[]): SqlTable[] {
  const names = new Set(
    text
      .toLowerCase()
      .replaceAll('"', '')
      .match(/\w+(\.\w+)?/g),
  );
  return tables.filter(table => [tableLabel(table), keyOf(table)].some(name => names.has(name.toLowerCase())));
}

function support(tables: readonly SqlTable[]): Extension {
  const schema = Object.fromEntries(tables.map(table => [keyOf(table), columnsOf(table)]));
  const own = sql({ dialect: PostgreSQL, schema, defaultSchema: DEFAULT_SCHEMA, upperCaseKeywords: true });
  // The library completes a column only after its table and a dot.
  const autocomplete = (context: CompletionContext) => {
    const word = context.matchBefore(/[\w.]*/);
    if (!word || word.text.includes('.') || (word.text === '' && !context.explicit)) return null;
    if (/String|Comment|Quoted/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
    const options = tablesIn(context.state.doc.toString(), tables).flatMap(columnsOf);
    return { from: word.from, options: options.map(one => ({ ...one, boost: 1 })), validFor: /^\w*$/ };
  };
  return [own, own.language.data.of({ autocomplete })];
}

export const sqlLanguage = (tables: readonly SqlTable[]): Extension => language.of(support(tables));

export function setTables(view: EditorView, tables: readonly SqlTable[]): void {
  view.dispatch({ effects: language.reconfigure(support(tables)) });
}
