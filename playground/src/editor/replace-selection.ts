//! Typing over a selection, as a transaction. Chromium would make the change itself and carry the selected text's colour
//! over in a style attribute, which the page's content security policy refuses and reports.

import type { Extension } from '@codemirror/state';
import { EditorView } from '@codemirror/view';

function replaceSelection({ inputType, data, cancelable, isComposing }: InputEvent, view: EditorView): boolean {
  const { state } = view;
  const { from, to, empty } = state.selection.main;
  if (inputType !== 'insertText' || !data || !cancelable || isComposing || empty || state.readOnly) return false;
  const insert = () => state.update(state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
  // An input handler may do something else, such as put brackets around the selection.
  if (!state.facet(EditorView.inputHandler).some(handle => handle(view, from, to, data, insert)))
    view.dispatch(insert());
  return true;
}

export const replacingSelection: Extension = EditorView.domEventHandlers({ beforeinput: replaceSelection });
