//! The draft as text: in an editor, or compared with what is applied.

import { EditorView } from '@codemirror/view';
import { useEffect, useMemo } from 'preact/hooks';
import { isOfModule } from '../../api/admin';
import { compareWith } from '../../editor/compare';
import { offsetOf, reveal } from '../../editor/create';
import { format } from '../../editor/format';
import { sdlLanguage } from '../../editor/sdl';
import { SHORTCUTS } from '../../shortcuts';
import { Editor, type EditorRef } from '../../ui/Editor';
import { toast } from '../../ui/Toast';
import { applyByKey } from './Changes';
import { applied, faults, text, textReplaced, type } from './declared';
import { outlineOf } from './outline';

/** Both from 1. */
export interface Place {
  line: number;
  column: number;
}

interface Props {
  view: EditorRef;
  /** The type to scroll to. The focus stays where it is. */
  chosen?: string;
  /** Where the cursor goes, with the focus. */
  place?: Place;
}

export function Text({ view, chosen, place }: Props) {
  useEffect(() => {
    const anchor = outlineOf(text.peek())?.types.get(chosen ?? '')?.node.name.loc?.start;
    if (anchor === undefined || !view.current || anchor > view.current.state.doc.length) return;
    view.current.dispatch({
      selection: { anchor },
      effects: EditorView.scrollIntoView(anchor, { y: 'start', yMargin: 60 }),
    });
  }, [chosen]);
  useEffect(() => {
    if (place && view.current) reveal(view.current, offsetOf(view.current, place.line, place.column));
  }, [place]);
  const inText = useMemo(() => faults.value.filter(fault => !isOfModule(fault)), [faults.value]);
  const run = () => {
    applyByKey();
    return true;
  };
  return (
    <Editor
      label="Schema"
      doc={text.peek()}
      language={sdlLanguage()}
      keys={[{ key: SHORTCUTS.apply.key, run }]}
      onChange={type}
      view={view}
      faults={inText}
    />
  );
}

export function Comparison() {
  return (
    <Editor
      key={`${textReplaced.value} ${applied.value?.version}`}
      label="Changes in the text"
      doc={text.value}
      language={compareWith(applied.value?.sdl ?? '')}
      readOnly
    />
  );
}

export function formatText(view: EditorView | undefined): void {
  if (!view) return;
  try {
    format(view);
  } catch {
    toast('Fix the errors before formatting.');
  }
}
