//! A filter in the collection's own language, in one line, with completion from the schema.

import { type CompletionContext, type CompletionResult, completionStatus } from '@codemirror/autocomplete';
import { EditorState, type Extension } from '@codemirror/state';
import type { GraphQLSchema } from 'graphql';
import { useEffect, useRef } from 'preact/hooks';
import { isAsked } from '../../editor/ask';
import { type EditorView, replaceDocument } from '../../editor/create';
import { graphqlText, isOpened } from '../../editor/graphql';
import { suggestionsAt } from '../../editor/suggest';
import { Editor, useEditor } from '../../ui/Editor';

interface Props {
  schema: GraphQLSchema;
  plural: string;
  /** An example that fits the collection. */
  hint: string;
  /** The filter that is applied. What is typed is the editor's. */
  value: string;
  onChange(text: string): void;
  onApply(): void;
}

const language = (latest: { current: Props }): Extension => {
  const complete = (context: CompletionContext): CompletionResult | null => {
    const word = context.matchBefore(/\w*$/);
    if (!isAsked(context) && !isOpened(context) && word?.from === word?.to) return null;
    const before = `{ ${latest.current.plural}(where: ${context.state.sliceDoc(0, context.pos)}`;
    const options = suggestionsAt(latest.current.schema, before, { line: 0, character: before.length });
    return options.length > 0 ? { from: word?.from ?? context.pos, options, validFor: /^\w*$/ } : null;
  };
  return [
    graphqlText(),
    EditorState.languageData.of(() => [{ autocomplete: complete }]),
    // One line. A line break that is pasted is a space by then.
    EditorState.transactionFilter.of(transaction => (transaction.newDoc.lines > 1 ? [] : transaction)),
  ];
};

export function Filter(props: Props) {
  const latest = useRef(props);
  latest.current = props;
  const view = useEditor();
  useEffect(() => {
    if (view.current) replaceDocument(view.current, props.value);
  }, [props.value]);
  const apply = (view: EditorView) => {
    // Enter takes the completion that is offered, and applies the filter when none is.
    if (completionStatus(view.state) === 'active') return false;
    latest.current.onApply();
    return true;
  };
  return (
    <Editor
      label="Filter"
      doc={props.value}
      language={language(latest)}
      oneLine
      hint={props.hint}
      keys={[{ key: 'Enter', run: apply }]}
      onChange={text => latest.current.onChange(text)}
      view={view}
    />
  );
}
