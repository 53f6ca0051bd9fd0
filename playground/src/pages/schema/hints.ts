//! An inferred schema has comments that name options of the command line. The page asks for those options instead, and
//! leaves the comments out.

import type { ReadOptions } from '../../api/files';

/** Fields that are strings until the user says how to read them. */
export interface Hint {
  option: 'dateOrder' | 'decimal' | 'timeZone' | 'null';
  fields: string[];
  /** For `null`: the words that may mean no value. */
  words: string[];
}

const FLAGS: Record<string, Hint['option'] & keyof ReadOptions> = {
  '--date-order': 'dateOrder',
  '--decimal': 'decimal',
  '--time-zone': 'timeZone',
  '--null': 'null',
};

/** What the server says about a field that stays text, where no option would change that. */
export interface Remark {
  field: string;
  text: string;
}

export function withoutHints(inferred: string): { sdl: string; hints: Hint[]; remarks: Remark[] } {
  const hints = new Map<Hint['option'], Hint>();
  const sdl = inferred.replace(/^[ \t]*#.* --[a-z].*\n(?=(?:[ \t]+(\w+):)?)/gm, (comment, field?: string) => {
    for (const [flag, option] of Object.entries(FLAGS)) {
      if (!field || !comment.includes(` ${flag}`)) continue;
      const { fields = [], words = [] } = hints.get(option) ?? {};
      const named = [...comment.matchAll(/--null ("(?:[^"\\]|\\.)*")/g)].map(([, word = '']) => JSON.parse(word));
      hints.set(option, { option, fields: [...fields, field], words: [...new Set([...words, ...named])] });
    }
    return '';
  });
  const remarks = [...sdl.matchAll(/^[ \t]+# (.*)\n[ \t]+(\w+): String\b/gm)].map(([, text = '', field = '']) => ({
    field,
    text,
  }));
  return { sdl, hints: [...hints.values()], remarks };
}
