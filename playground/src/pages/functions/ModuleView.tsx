//! The applied module, to read, beside its exports.

import { useEffect, useState } from 'preact/hooks';
import type { Module } from '../../api/functions';
import { offsetOf, reveal } from '../../editor/create';
import { moduleLanguage } from '../../editor/javascript';
import { replace, route } from '../../router';
import { saveFile } from '../../ui/download';
import { Editor, useEditor } from '../../ui/Editor';
import { Split } from '../../ui/Split';
import { Exports } from './Exports';
import { placeInModule, withoutSourceMap } from './source-map';

export function ModuleView({ sdl, module }: { sdl: string; module: Module }) {
  const { parameters } = route.value;
  const [pane, setPane] = useState(parameters.has('line') ? 'Code' : 'Exports');
  const editor = useEditor();
  useEffect(() => {
    const [line = 0, column = 0] = ['line', 'column'].map(name => Math.trunc(Number(parameters.get(name))) || 0);
    if (line < 1) return;
    setPane('Code');
    const place = placeInModule(module.text, { file: parameters.get('file') ?? '', line, column: Math.max(column, 1) });
    // In a narrow window the editor is in sight only after the next paint.
    const timer = setTimeout(
      () => editor.current && reveal(editor.current, offsetOf(editor.current, place.line, place.column)),
    );
    return () => clearTimeout(timer);
  }, [parameters]);

  const exports = (
    <Exports
      sdl={sdl}
      module={module}
      onPlace={({ line, column }) => replace('functions', 'module', { line: String(line), column: String(column) })}
    />
  );
  const code = (
    <>
      <div class="bar">
        <span class="title mono ellipsis">{module.name}</span>
        <span class="badge" title="Change it with: vivarium schema apply schema.graphql --functions app.js">
          read-only
        </span>
        <span class="grow" />
        <button
          type="button"
          class="ghost"
          onClick={() => saveFile(module.name.replace(/\.[cm]?tsx?$/, '.js'), [module.text])}
        >
          Download
        </button>
      </div>
      <div class="grow">
        <Editor
          key={module.text}
          label="Module"
          doc={withoutSourceMap(module.text)}
          language={moduleLanguage()}
          readOnly
          view={editor}
        />
      </div>
    </>
  );
  const panes = [
    { name: 'Exports', width: 360, class: 'side', content: exports },
    { name: 'Code', content: code },
  ];
  return <Split id="functions" panes={panes} shown={pane} onShow={setPane} />;
}
