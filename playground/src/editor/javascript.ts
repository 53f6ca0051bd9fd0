//! The language of a module: JavaScript that is read, not written, with a mark on the line of the cursor.

import { javascriptLanguage } from '@codemirror/lang-javascript';
import type { Extension } from '@codemirror/state';
import { EditorView, highlightActiveLine, highlightActiveLineGutter } from '@codemirror/view';

/** The selection is drawn below the line, and has to show through. */
const MARK = 'color-mix(in srgb, var(--selected) 10%, transparent)';

export const moduleLanguage = (): Extension => [
  javascriptLanguage,
  highlightActiveLine(),
  highlightActiveLineGutter(),
  EditorView.theme({
    '.cm-content .cm-activeLine': {
      backgroundColor: MARK,
      // The indentation of a wrapped line is a margin.
      boxShadow: `-50cqw 0 ${MARK}`,
    },
    '.cm-gutter .cm-activeLineGutter': { color: 'var(--ink-1)', backgroundColor: MARK },
  }),
];
