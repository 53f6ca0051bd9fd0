//! What a schema attaches to the exports of its module, and where an export stands in the module's text.

import { type ConstDirectiveNode, Kind } from 'graphql';
import { sourceOf } from '../schema/forms/splice';
import { directiveOf, type Outline, ROOTS, wordOf, wordsOf } from '../schema/outline';

/** `run` is the name of the export. */
export type Attachment = { run: string } & (
  | { kind: 'query' | 'mutation'; signature: string; roles: string[]; isAction?: true }
  | { kind: 'trigger'; collection: string; on: string[] }
  | { kind: 'hook'; name: string; methods: string[]; secret?: string }
  | { kind: 'schedule'; every: string; offset?: string }
  | { kind: 'schedule'; cron: string; timeZone: string }
  | { kind: 'mail'; collection: string }
);

const EVENTS = ['CREATED', 'UPDATED', 'DELETED'];

const word = (directive: ConstDirectiveNode, name: string): string | undefined => wordsOf(directive, name)[0];

function functionsOf({ definitions }: Outline): Attachment[] {
  return definitions.flatMap(node => {
    if (node.kind !== Kind.OBJECT_TYPE_DEFINITION && node.kind !== Kind.OBJECT_TYPE_EXTENSION) return [];
    if (!ROOTS.includes(node.name.value)) return [];
    return (node.fields ?? []).map((field): Attachment => {
      const args = field.arguments?.map(one => `${one.name.value}: ${sourceOf(one.type)}`).join(', ');
      const action = directiveOf(field, 'action');
      return {
        run: field.name.value,
        kind: node.name.value === 'Query' ? 'query' : 'mutation',
        signature: `${args ? `(${args})` : ''}: ${sourceOf(field.type)}`,
        roles: wordsOf(action ?? directiveOf(field, 'function'), 'role'),
        ...(action && { isAction: true }),
      };
    });
  });
}

function ofCollections({ types }: Outline): Attachment[] {
  return [...types.values()].flatMap(type => {
    const triggers = (type.directives ?? [])
      .filter(one => one.name.value === 'trigger')
      .map((one): Attachment => {
        const on = wordsOf(one, 'on');
        return { run: word(one, 'run') ?? '', kind: 'trigger', collection: type.name, on: on.length ? on : EVENTS };
      });
    const mail = wordOf(type, 'account', 'mail');
    return mail ? [...triggers, { run: mail, kind: 'mail', collection: type.name }] : triggers;
  });
}

function ofSchema({ definitions }: Outline): Attachment[] {
  return definitions
    .flatMap(node => (node.kind === Kind.SCHEMA_EXTENSION ? (node.directives ?? []) : []))
    .flatMap((one): Attachment[] => {
      const run = word(one, 'run') ?? '';
      if (one.name.value === 'hook') {
        const declared = wordsOf(one, 'methods');
        const methods = declared.length ? declared : ['POST'];
        return [{ run, kind: 'hook', name: word(one, 'name') ?? '', methods, secret: word(one, 'secret') }];
      }
      const cron = word(one, 'cron');
      if (one.name.value === 'schedule' && cron)
        return [{ run, kind: 'schedule', cron, timeZone: word(one, 'timeZone') ?? 'UTC' }];
      if (one.name.value === 'schedule')
        return [{ run, kind: 'schedule', every: word(one, 'every') ?? '', offset: word(one, 'offset') }];
      return [];
    });
}

export const attachmentsOf = (outline: Outline): Attachment[] => [
  ...functionsOf(outline),
  ...ofCollections(outline),
  ...ofSchema(outline),
];

/** Where an export is declared, both from 1. A bundler declares it under a name of its own, and exports it at the end. */
export function placeOfExport(text: string, name: string): { line: number; column: number } | undefined {
  const exactly = (identifier: string) => `${identifier.replace(/[^\w]/g, '\\$&')}(?![\\w$])`;
  const local = new RegExp(`([\\w$]+)\\s+as\\s+${exactly(name)}\\s*[,}]`).exec(text)?.[1] ?? name;
  const declaration = `(?:async\\s+)?(?:function|const|let|var)\\s+${exactly(local)}`;
  const found = [`^[ \\t]*export\\s+${declaration}`, `^${declaration}`, `\\b${declaration}`]
    .map(pattern => new RegExp(pattern, 'm').exec(text))
    .find(Boolean);
  if (!found) return undefined;
  const lines = text.slice(0, found.index).split('\n');
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
}
