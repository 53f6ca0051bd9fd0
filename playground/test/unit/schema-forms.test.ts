//! What the forms of the Schema page write into the text, and what they leave alone.

import { expect, test } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import teams from '../../../examples/teams/schema.graphql?raw';
import type { Note } from '../../src/api/files';
import {
  addCollection,
  type CollectionValues,
  changeCollection,
  collectionProblems,
  collectionValues,
  removeType,
} from '../../src/pages/schema/forms/collection-values';
import { excerptsOf } from '../../src/pages/schema/forms/excerpt';
import {
  addField,
  changeField,
  type FieldValues,
  fieldProblems,
  fieldValues,
  NEW_ENUM,
  removeField,
} from '../../src/pages/schema/forms/field-values';
import {
  addRule,
  changeRule,
  fieldOperations,
  ruleProblems,
  ruleValues,
} from '../../src/pages/schema/forms/rule-values';
import { removeDirective, spliced, withoutEmptyExtensions } from '../../src/pages/schema/forms/splice';
import { withoutHints } from '../../src/pages/schema/hints';
import {
  type DeclaredField,
  type DeclaredType,
  fieldIn,
  type Outline,
  outlineOf,
  rulesOf,
} from '../../src/pages/schema/outline';

const BLOG = `# A blog.

type User @collection {
    id: ID!
    # How to reach them.
    email:   Email! @unique   # lower case
    posts: [Post!]! @relation(inverse: "author", onDelete: CASCADE)  # theirs
}

"An article."
type Post @collection @index(fields: ["author", "title"])
  @access(to: [READ], role: "public", where: { or: [{ title: { ne: "" } }] }) {
  id: ID!
  title: String! @check(expr: { length: { lte: 80 } })
  tags: [String]
  author: User! @relation(inverse: "posts")
}
`;

function placeOf(sdl: string, coordinate: string) {
  const outline = outlineOf(sdl) as Outline;
  const [name = '', field] = coordinate.split('.');
  const type = outline.types.get(name) as DeclaredType;
  return { outline, type, field: fieldIn(type, field), applied: outlineOf(BLOG) };
}

function withField(sdl: string, coordinate: string, more: Partial<FieldValues>): string {
  const place = placeOf(sdl, coordinate);
  const values = { ...fieldValues(place), ...more };
  return spliced(sdl, place.field ? changeField(place, place.field, values) : addField(place, values));
}

function withCollection(sdl: string, name: string, more: Partial<CollectionValues>): string {
  const { outline, type, applied } = placeOf(sdl, name);
  const values = { ...collectionValues(type), ...more };
  return spliced(sdl, type ? changeCollection(outline, type, values, applied) : addCollection(outline, values));
}

/** `BLOG` with each first text replaced by the second. */
const blogWith = (...pairs: [string, string][]) =>
  pairs.reduce((sdl, [before, after]) => {
    expect(sdl).toContain(before);
    return sdl.replace(before, () => after);
  }, BLOG);

test('a form that is not changed writes nothing, for any declaration of the examples', () => {
  for (const sdl of [BLOG, shop, teams]) {
    for (const type of (outlineOf(sdl) as Outline).types.values()) {
      expect(withCollection(sdl, type.name, {})).toBe(sdl);
      for (const field of type.fields) expect(withField(sdl, `${type.name}.${field.name}`, {})).toBe(sdl);
      for (const rule of [type, ...type.fields].flatMap(rulesOf))
        expect(changeRule(rule, ruleValues(rule))).toEqual([]);
    }
  }
});

test('each change of each field of the examples is read back, and keeps every comment', () => {
  const comments = (sdl: string) => sdl.match(/# .*/g);
  for (const sdl of [BLOG, shop, teams]) {
    for (const type of (outlineOf(sdl) as Outline).types.values()) {
      for (const field of type.fields) {
        const before = fieldValues(placeOf(sdl, `${type.name}.${field.name}`));
        const more = { name: 'other', description: 'Say "hi".', unique: !before.unique, index: !before.index };
        for (const change of [
          more,
          { ...more, type: 'Int', inverse: '', inverseList: true, onDelete: '', preset: '1' },
        ]) {
          const next = withField(sdl, `${type.name}.${field.name}`, change);
          expect(fieldValues(placeOf(next, `${type.name}.other`))).toEqual({
            ...before,
            ...change,
            renamed: next.includes('@rename'),
          });
          expect(comments(next)).toEqual(comments(sdl));
        }
      }
    }
  }
}, 60_000);

test('a new field follows the last one and its comment, indented like it', () => {
  expect(withField(BLOG, 'User', { name: 'bio', preset: 'say "hi"', description: 'About.' })).toBe(
    blogWith(['# theirs\n', '# theirs\n    "About."\n    bio: String @default(value: "say \\"hi\\"")\n']),
  );
  const later = 'type A @collection { id: ID! at: Date @default(now: true, plus: "P7D") }';
  expect(withField(later, 'A.at', { preset: 'now + P1D' })).toBe(later.replace('P7D', 'P1D'));
  expect(withField(later, 'A.at', { preset: 'now' })).toBe(later.replace(', plus: "P7D"', ''));
  expect(withField('type A @collection { id: ID! }', 'A', { name: 'at', type: 'Date', preset: 'now' })).toBe(
    'type A @collection { id: ID! at: Date @default(now: true) }',
  );
  expect(withField('type A {\r\n\ta: Int # x\r\n}', 'A', { name: 'b', list: true, required: true })).toBe(
    'type A {\r\n\ta: Int # x\r\n\tb: [String!]!\r\n}',
  );
});

test('a new relation is written on both sides, and a new enum at the end', () => {
  expect(withField(BLOG, 'Post', { name: 'editor', type: 'User', inverse: 'edited', onDelete: 'SET_NULL' })).toBe(
    blogWith(
      ['# theirs\n', '# theirs\n    edited: [Post!]! @relation(inverse: "editor")\n'],
      ['"posts")\n', '"posts")\n  editor: User @relation(inverse: "edited", onDelete: SET_NULL)\n'],
    ),
  );
  expect(withField(BLOG, 'Post', { name: 'state', type: NEW_ENUM, enumName: 'State', enumValues: 'A, B' })).toBe(
    `${blogWith(['"posts")\n', '"posts")\n  state: State\n'])}\nenum State {\n  A\n  B\n}\n`,
  );
  expect(withField('type A @collection { id: ID! b: Int }', 'A.b', { type: 'A', inverse: 'c', unique: true })).toBe(
    'type A @collection { id: ID! b: A @relation(inverse: "c") @unique c: [A!]! @relation(inverse: "b") }',
  );
});

test('a changed field keeps its spacing, its other directives and its nullable elements', () => {
  expect(withField(BLOG, 'User.email', { required: false, unique: false, index: true })).toBe(
    blogWith(['Email! @unique ', 'Email @index ']),
  );
  expect(withField(BLOG, 'Post.tags', { type: 'Int' })).toBe(blogWith(['[String]', '[Int]']));
  expect(withField(BLOG, 'Post.author', { onDelete: '' })).toBe(blogWith([', onDelete: CASCADE', '']));
});

test('a renamed field keeps its data and is followed by what names it; renamed back, nothing is left', () => {
  const renamed = withField(BLOG, 'Post.title', { name: 'heading' });
  expect(renamed).toBe(
    blogWith(
      ['"title"]', '"heading"]'],
      ['{ title:', '{ heading:'],
      ['  title: String!', '  heading: String!'],
      ['80 } })', '80 } }) @rename(from: "title")'],
    ),
  );
  expect(withField(renamed, 'Post.heading', { name: 'label' })).toContain('@rename(from: "title")');
  expect(withField(renamed, 'Post.heading', { name: 'title' })).toBe(BLOG);
  const both = withField(BLOG, 'Post.author', { name: 'writer', inverse: 'works' });
  expect(both).toContain('works: [Post!]! @relation(inverse: "writer", onDelete: CASCADE) @rename(from: "posts")');
  expect(both).toContain('writer: User! @relation(inverse: "works") @rename(from: "author")');
});

test('a removed relation takes its inverse along and leaves comments', () => {
  const place = placeOf(BLOG, 'Post.author');
  expect(place.field && spliced(BLOG, removeField(place, place.field))).toBe(
    blogWith(
      ['posts: [Post!]! @relation(inverse: "author", onDelete: CASCADE)  ', ''],
      ['  author: User! @relation(inverse: "posts")\n', ''],
    ),
  );
});

test('collections are added, renamed and removed', () => {
  expect(withCollection(BLOG, '', { name: 'Tag', history: '' })).toBe(
    `${BLOG}\ntype Tag @collection {\n    id: ID!\n    name: String!\n}\n`,
  );
  expect(withCollection(BLOG, 'User', { name: 'Member', history: 'P7D', login: 'email', plural: 'folk' })).toBe(
    blogWith(
      [
        'User @collection',
        'Member @collection(plural: "folk") @history(retain: "P7D") @account(login: "email") @rename(from: "User")',
      ],
      ['User!', 'Member!'],
    ),
  );
  const { outline, type } = placeOf(BLOG, 'Post');
  expect(spliced(BLOG, removeType(outline, type))).toBe(
    BLOG.slice(0, BLOG.indexOf('\n"An article."')).replace(/posts: .*\) +/, ''),
  );
});

test('rules are added on lines of their own, changed by argument, and removed', () => {
  const { type } = placeOf(BLOG, 'Post');
  const [rule] = rulesOf(type);
  const values = { operations: ['READ', 'UPDATE'], roles: 'user, EDITOR', where: '', check: '' };
  const written = '@access(to: [READ, UPDATE], role: ["user", "EDITOR"])';
  expect(spliced(BLOG, addRule(type, values))).toBe(blogWith(['}] }) {', `}] })\n  ${written} {`]));
  expect(rule && spliced(BLOG, changeRule(rule, values))).toBe(BLOG.replace(/@access.*\)/, written));
  expect(spliced(BLOG, removeDirective(rule))).toBe(BLOG.replace(/\n +@access.*\)/, ''));
});

test('what is no name or no value is a problem of its input', () => {
  const place = placeOf(BLOG, 'Post');
  const problems = (more: Partial<FieldValues>) => fieldProblems(place, { ...fieldValues(place), name: 'a', ...more });
  expect(problems({ name: 'title' }).name).toBe('title exists already.');
  expect(problems({ name: 'a: Int b' }).name).toContain('begins with a letter');
  expect(problems({ type: 'Int', preset: '1) @hidden' }).preset).toBeDefined();
  expect(problems({ type: 'Int', preset: '1 # one' }).preset).toBeDefined();
  expect(problems({ type: 'User', inverse: 'posts' }).inverse).toBe('posts exists already.');
  expect(collectionProblems(place.outline, { ...collectionValues(), name: 'User' }).name).toBe('User exists already.');
  expect(ruleProblems({ ...ruleValues(), where: '{ a: ' }).where).toBeDefined();
});

test('an excerpt shows the declarations that change, and no others', () => {
  const place = placeOf(BLOG, 'User');
  const excerpts = excerptsOf(place.outline, addField(place, { ...fieldValues(place), name: 'bio' }));
  expect(excerpts.map(pieces => pieces.map(piece => piece.kind))).toEqual([['same', 'added', 'same']]);
  expect(excerpts[0]?.[0]?.text).toMatch(/^type User/);
});

test('comments that name options of the command line become hints', () => {
  const inferred = `type A @collection {
  # Dates in another notation. With --date-order they have a type.
  born: String
  # Numbers, and words that may mean none. With --null "-" they have a type.
  size: String
  # The files have no value for it.
  note: JSON
}`;
  const texts = [...inferred.matchAll(/# (.*)/g)].map(([, text = '']) => text);
  const notes: Omit<Note, 'text'>[] = [
    { field: 'born', options: ['dateOrder'], nullWords: [], isText: true },
    { field: 'size', options: ['null'], nullWords: ['-'], isText: true },
    { field: 'note', options: [], nullWords: [], isText: false },
  ];
  expect(
    withoutHints(
      inferred,
      notes.map((note, at) => ({ ...note, text: texts[at] ?? '' })),
    ),
  ).toEqual({
    sdl: 'type A @collection {\n  born: String\n  size: String\n  # The files have no value for it.\n  note: JSON\n}',
    remarks: [],
    hints: [
      { option: 'dateOrder', fields: ['born'], words: [] },
      { option: 'null', fields: ['size'], words: ['-'] },
    ],
  });
});

test('a form keeps the defaults that DDL writes, and replaces them whole', () => {
  const typeWith = (field: string) => `extend schema @sqlSchema(name: "s")\ntype A @collection { id: ID! ${field} }`;
  for (const [type, preset] of [
    ['UUID', 'uuid: true'],
    ['JSON', 'json: "{\\"max-age\\": 60}"'],
    ['A', 'key: { name: "Inbox" }'],
  ] as const) {
    const sdl = typeWith(`a: ${type} @default(${preset}, sql: "old")`);
    const place = placeOf(sdl, 'A.a');
    expect(fieldValues(place).preset).toBe(preset);
    expect(fieldProblems(place, fieldValues(place)).preset).toBeUndefined();
    expect(withField(sdl, 'A.a', {})).toBe(sdl);
    expect(withField(sdl, 'A.a', { type: 'Int', preset: '1' })).toBe(typeWith('a: Int @default(value: 1)'));
    expect(withField(typeWith(`a: ${type}`), 'A.a', { preset })).toBe(typeWith(`a: ${type} @default(${preset})`));
  }
  expect(withField(typeWith('a: String @default(value: "x", sql: "old")'), 'A.a', { preset: 'key: y' })).toBe(
    typeWith('a: String @default(value: "key: y")'),
  );
});

test('a field that is no longer unique loses each of its keys', () => {
  const sdl = 'type A @collection { id: ID! a: Int @unique(sql: "one") @unique(sql: "two") @hidden }';
  expect(withField(sdl, 'A.a', { unique: false })).toBe('type A @collection { id: ID! a: Int @hidden }');
});

test('indexes of words and trigrams have their own checkboxes, and outlast other changes', () => {
  const [search, trigram] = [' @search(language: "en", per: "team")', ' @index(kind: TRIGRAM)'];
  const sdl = `type Note @collection { id: ID! team: String title: String${search}${trigram} }`;
  expect(fieldValues(placeOf(sdl, 'Note.title'))).toMatchObject({ index: false, trigram: true, search: true });
  const indexed = withField(sdl, 'Note.title', { index: true });
  expect(indexed).toContain(`${search}${trigram} @index }`);
  expect(withField(indexed, 'Note.title', { index: false })).toBe(sdl);
  expect(withField(sdl, 'Note.title', { search: false, trigram: false })).toContain('title: String }');
  expect(withField(sdl, 'Note.team', { name: 'group' })).toContain('per: "group"');
  expect(withField(sdl, 'Note', { name: 'body', search: true, trigram: true })).toContain(`String${trigram} @search }`);
});

test('the rule of a field offers LINK where another side can change it', () => {
  const outline = outlineOf(`type User @collection {
    name: String
    pinned: [User!]! @relation
    following: [User!]! @relation(inverse: "followers")
    followers: [User!]! @relation(inverse: "following")
  }`) as Outline;
  const user = outline.types.get('User') as DeclaredType;
  const linked = user.fields.filter(field => fieldOperations(outline, user, field).includes('LINK'));
  expect(linked.map(field => field.name)).toEqual(['following', 'followers']);
});

test('a relation says which side holds a one-to-one reference, and that it is apart from an opposite field', () => {
  const sdl = 'type A @collection { id: ID! }\ntype B @collection { id: ID! a: A }';
  const paired = withField(sdl, 'A.b', { name: 'b', type: 'B', inverse: 'owner', inverseList: false });
  expect(paired).toContain('b: B @relation(inverse: "owner", holdsReference: true)');
  expect(withField(sdl, 'A.b', { name: 'b', type: 'B' })).toContain('b: B @relation(inverse: null)');

  const many = withField(paired, 'A.b', { inverseList: true });
  expect(many).not.toContain('holdsReference');
  expect(withField(many, 'B.owner', { list: false, required: false })).toBe(paired);
});

test('an applied rename can be removed', () => {
  const sdl = 'type A @collection @rename(from: "Z") { id: ID! b: Int @rename(from: "c") }';
  expect(withField(sdl, 'A.b', { renamed: false })).toContain('b: Int }');
  expect(withCollection(sdl, 'A', { renamed: false })).toContain('@collection {');
});

test('what has taken the name of something removed keeps its own data through another rename', () => {
  const post = (field: string) => `type Post @collection { id: ID! ${field} }`;
  const replaced = post('title: [String] @rename(from: "tags")');
  expect(withField(replaced, 'Post.title', { name: 'labels' })).toBe(post('labels: [String] @rename(from: "tags")'));
  expect(withField(replaced, 'Post.title', { name: 'tags' })).toBe(post('tags: [String]'));
  expect(withCollection('type User @collection @rename(from: "Post") { id: ID! }', 'User', { name: 'Article' })).toBe(
    'type Article @collection @rename(from: "Post") { id: ID! }',
  );
});

test('comments outlast the extension, braces or parentheses that a form empties', () => {
  const type = 'type A @collection { id: ID! }\n\n';
  const without = (extension: string) => {
    const place = placeOf(type + extension, 'A.b');
    const splices = withoutEmptyExtensions(place.outline, removeField(place, place.field as DeclaredField));
    return spliced(place.outline.sdl, splices).slice(type.length);
  };
  expect(without('extend type A {\n  # one\n  b: Int # two\n}\n')).toBe('# one\n# two\n\n');
  expect(without('extend type A @history { # one\n b: Int } enum E { F }')).toBe(
    'extend type A @history\n# one\n enum E { F }',
  );
  expect(withCollection('type A @collection(\n  # one\n  plural: "b"\n) { id: ID! }', 'A', { plural: '' })).toBe(
    'type A @collection\n# one\n { id: ID! }',
  );
  const post = 'type Post @collection {\n  tags: Date @default(\n    # one\n    value: "2026-01-01"\n  )\n}';
  expect(withField(post, 'Post.tags', { name: 'day', preset: 'now' })).toBe(
    'type Post @collection {\n  day: Date @default(now: true)\n# one\n @rename(from: "tags")\n}',
  );

  const whole = placeOf(`${type}extend type A {\n  # one\n  b: Int\n}\n`, 'A');
  const splices = withoutEmptyExtensions(whole.outline, removeType(whole.outline, whole.type));
  expect(spliced(whole.outline.sdl, splices)).toBe('');
});
