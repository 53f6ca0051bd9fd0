//! What the palette offers of the Schema page from everywhere.

import { go } from '../../router';
import type { Command } from '../../ui/commands';
import { chooseFiles } from '../../ui/file-drop';

export const commands = (): Command[] => [
  {
    name: 'New collection',
    detail: 'schema',
    keywords: 'create add table type',
    act: () => go('schema', '', { new: 'collection' }),
  },
  { name: 'Import a file', detail: 'as a new collection', keywords: 'csv json upload infer', act: chooseFiles },
  { name: 'Edit the schema as text', detail: 'schema', keywords: 'sdl', act: () => go('schema', '', { view: 'text' }) },
];
