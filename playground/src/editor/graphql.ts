//! The language of operations. Its grammar, validation and Mod-click are those of cm6-graphql; what that lacks is in
//! `suggest.ts`, `hover.ts`, `fill.ts` and `variables.ts`.

import type { CompletionContext, CompletionResult } from '@codemirror/autocomplete';
import { type Diagnostic, linter } from '@codemirror/lint';
import type { EditorState, Extension } from '@codemirror/state';
import { type EditorView, placeholder } from '@codemirror/view';
import {
  getSchema,
  graphqlLanguage,
  graphqlLanguageSupport,
  jump,
  lint,
  offsetToPos,
  stateExtensions,
  updateSchema,
} from 'cm6-graphql';
import type { GraphQLSchema } from 'graphql';
import { isAsked } from './ask';
import { fillAt } from './fill';
import { hover } from './hover';
import { kindAt, suggestionsAt } from './suggest';

export { getSchema, offsetToPos };

export interface OperationOptions {
  schema?: GraphQLSchema;
  /** Somebody asked for the documentation of a type or a field. */
  onDocs?(type?: string, field?: string): void;
  suggest?: typeof suggestionsAt;
  /** Messages of validation that do not apply. */
  ignored?: RegExp;
}

/** Nothing is wrong with an operation that nobody began. */
const filterOf =
  (ignored?: RegExp) =>
  (found: readonly Diagnostic[], state: EditorState): Diagnostic[] =>
    /\S/.test(state.doc.toString()) ? found.filter(one => !ignored?.test(one.message)) : [];

export const operationLanguage = ({
  schema,
  onDocs,
  suggest = suggestionsAt,
  ignored,
}: OperationOptions): Extension => [
  graphqlLanguageSupport(),
  lint,
  linter(null, { markerFilter: filterOf(ignored), tooltipFilter: filterOf(ignored) }),
  jump,
  stateExtensions(schema, { onShowInDocs: (field, type, parent) => onDocs?.(parent ?? type, field) }),
  hover,
  graphqlLanguage.data.of({ autocomplete: (context: CompletionContext) => complete(context, suggest) }),
  graphqlLanguage.data.of({ autocomplete: offerFill }),
  placeholder('Write an operation, or press Ctrl-Space'),
];

/** Colours alone: for pieces of GraphQL that bring their own completion. */
export const graphqlText = (): Extension => graphqlLanguageSupport();

export const useSchema = (view: EditorView, schema: GraphQLSchema): void => updateSchema(view, schema);

/** Fills the selection at the cursor, as one step of undo. Answers whether anything was missing. */
export function fill(view: EditorView): boolean {
  const schema = getSchema(view.state);
  const { head } = view.state.selection.main;
  const missing = schema ? fillAt(schema, view.state.doc.toString(), head) : [];
  if (missing.length === 0) return false;
  const changes = view.state.changes(missing);
  // Between braces that were empty, one goes on after the last field.
  const around = missing.find(one => one.from <= head && head <= one.to && one.insert.startsWith('\n'));
  const anchor = around ? changes.mapPos(around.from, -1) + around.insert.trimEnd().length : changes.mapPos(head);
  view.dispatch({ changes, selection: { anchor }, scrollIntoView: true, userEvent: 'input.fill' });
  return true;
}

/** Whether something was begun that nothing but a name or a value can follow. A brace alone may be followed by a new line. */
export const isOpened = ({ state, pos }: CompletionContext): boolean =>
  /[(:$@] ?$|\{ $/.test(state.sliceDoc(pos - 2, pos));

/** What the schema takes at the cursor: asked for once a word. */
function complete(context: CompletionContext, suggest: typeof suggestionsAt): CompletionResult | null {
  const schema = getSchema(context.state);
  const word = context.matchBefore(/\w*/);
  if (!schema || !word || (word.text === '' && !isAsked(context) && !isOpened(context))) return null;
  const { doc } = context.state;
  const options = suggest(schema, doc.toString(), offsetToPos(doc, context.pos));
  return options.length > 0 ? { from: word.from, options, validFor: /^\w*$/ } : null;
}

/** Among the fields, when they are asked for and none is begun: all of them. */
function offerFill(context: CompletionContext): CompletionResult | null {
  const { state, pos } = context;
  const schema = getSchema(state);
  if (!schema || !isAsked(context) || /\w/.test(state.sliceDoc(pos - 1, pos))) return null;
  // Fields of the answer, not arguments and values.
  if (kindAt(state.doc.toString(), offsetToPos(state.doc, pos)) !== 'SelectionSet') return null;
  if (fillAt(schema, state.doc.toString(), pos).length === 0) return null;
  return { from: pos, options: [{ label: 'all fields', detail: 'fill', boost: 99, apply: view => void fill(view) }] };
}
