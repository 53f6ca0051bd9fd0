//! An inferred schema has comments that name options of the command line. The page asks for those options instead, and
//! leaves the comments out.

import type { Note } from '../../api/files';

/** Fields that are strings until the user says how to read them. */
export interface Hint {
  option: 'dateOrder' | 'decimal' | 'timeZone' | 'null';
  fields: string[];
  /** For `null`: the words that may mean no value. */
  words: string[];
}

const OPTIONS: readonly Hint['option'][] = ['dateOrder', 'decimal', 'timeZone', 'null'];

/** What the server says about a field that stays text, where no option would change that. */
export interface Remark {
  field: string;
  text: string;
}

export function withoutHints(
  inferred: string,
  notes: readonly Note[],
): { sdl: string; hints: Hint[]; remarks: Remark[] } {
  const comments = new Set(notes.filter(note => note.options.length > 0).map(note => `# ${note.text}`));
  const lines = inferred.split('\n').filter(line => !comments.has(line.trim()));

  const hints = OPTIONS.map(option => {
    const own = notes.filter(note => note.options.includes(option));
    const words = [...new Set(own.flatMap(note => note.nullWords))];
    return { option, fields: own.flatMap(note => note.field ?? []), words };
  });
  const remarks = notes.flatMap(({ field, text, options, isText }) =>
    field && isText && options.length === 0 ? { field, text } : [],
  );
  return { sdl: lines.join('\n'), hints: hints.filter(hint => hint.fields.length > 0), remarks };
}
