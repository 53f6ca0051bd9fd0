//! Long lines wrap below their own indentation, so that nesting stays visible in a narrow pane.

import type { Extension } from '@codemirror/state';
import { Decoration, EditorView, MatchDecorator, ViewPlugin, type ViewUpdate } from '@codemirror/view';

const CONTINUATION_CHARS = 2;

const indents = new MatchDecorator({
  regexp: /^ +/g,
  decorate(add, from, to) {
    // Deep nesting must leave room for the text.
    const indent = `min(${to - from + CONTINUATION_CHARS}ch, 50cqw)`;
    const style = `margin-left: ${indent}; text-indent: calc(-1 * ${indent})`;
    add(from, from, Decoration.line({ attributes: { style } }));
  },
});

const hanging = ViewPlugin.define(
  view => ({
    lines: indents.createDeco(view),
    update(update: ViewUpdate) {
      if (update.docChanged || update.viewportChanged) this.lines = indents.createDeco(update.view);
    },
  }),
  { decorations: plugin => plugin.lines },
);

export const wrapping: Extension = [
  EditorView.lineWrapping,
  hanging,
  EditorView.theme({ '.cm-scroller': { containerType: 'inline-size' } }),
];
