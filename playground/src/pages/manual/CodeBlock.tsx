//! A block of code in the manual, in the colours of the editors.

import { tsxLanguage } from '@codemirror/lang-javascript';
import { jsonLanguage } from '@codemirror/lang-json';
import { PostgreSQL } from '@codemirror/lang-sql';
import type { Language } from '@codemirror/language';
import { highlightCode, tagHighlighter } from '@lezer/highlight';
import { graphqlLanguage } from 'cm6-graphql';
import type { ComponentChild } from 'preact';
import { colours } from '../../editor/theme';
import { copyText } from '../../ui/copy';
import { toast } from '../../ui/Toast';

const LANGUAGES = new Map<string, Language>([
  ['graphql', graphqlLanguage],
  ['json', jsonLanguage],
  ['sql', PostgreSQL.language],
  ...['js', 'jsx', 'ts', 'tsx'].map(name => [name, tsxLanguage] as const),
]);

/** Only an editor installs the classes of `colours`, so this one yields the colours themselves. */
const highlighter = tagHighlighter(colours.specs.map(({ tag, color }) => ({ tag, class: color })));

function highlighted(text: string, language: Language): ComponentChild[] {
  const parts: ComponentChild[] = [];
  highlightCode(
    text,
    language.parser.parse(text),
    highlighter,
    (part, found) => parts.push(found ? <span style={{ color: found.split(' ').at(-1) }}>{part}</span> : part),
    () => parts.push('\n'),
  );
  return parts;
}

/** `info` is what follows the opening fence. Its third word, if it has one, is the file that the code belongs to. */
export function CodeBlock({ text, info }: { text: string; info: string }) {
  const [name = '', , file] = info.split(' ');
  const language = LANGUAGES.get(name);
  const copy = async () => toast((await copyText(text)) ? 'Copied.' : 'This page may not write to the clipboard.');
  return (
    <figure>
      {file && <figcaption class="mono muted">{file}</figcaption>}
      <pre>{language ? highlighted(text, language) : text}</pre>
      <button type="button" class="plain" onClick={copy}>
        Copy
      </button>
    </figure>
  );
}
