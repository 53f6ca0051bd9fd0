//! Files to records and back: what is asked of the server, what it asks, and that no digit is lost on the way out.

import { expect, test, vi } from 'vitest';
import { exportLines, previewFile, REASON } from '../../src/api/files';
import { membersOf } from '../../src/json';
import { toCsv } from '../../src/pages/data/lines';
import { answered, choicesOf, likely } from '../../src/pages/data/question';
import { rejectedObjects, rejectedRows, textOf } from '../../src/pages/data/rejected';
import { columnsOf } from '../../src/pages/data/rules';

const NO_FIELD = (title: string) =>
  `The column "${title}" is no field of Person. Leave it out with --columns "${title}=", or say which field it is, as in --columns "${title}=name".`;

test('columns that are no field are named, and the file is read again without them', async () => {
  const seen: string[][] = [];
  vi.stubGlobal('fetch', async (url: string) => {
    const { columns = [] } = JSON.parse(new URL(url, 'http://a').searchParams.get('options') ?? '{}');
    seen.push(columns);
    const missing = ['Remarks', REASON, 'a = b'].find(title => !columns.includes(`${title}=`));
    const question = missing ? { option: 'columns', message: NO_FIELD(missing), line: null, column: missing } : null;
    return Response.json({ columns: [], rows: [], more: false, question });
  });
  const upload = { collection: 'Person', file: new File(['x'], 'a.csv'), options: { decimal: ',' } };
  const { preview, options, unknown } = await previewFile(upload, 5, new AbortController().signal);
  expect(preview.question).toBeNull();
  expect(options).toEqual({ decimal: ',', columns: ['Remarks=', `${REASON}=`, 'a = b='] });
  expect(seen.at(-1)).toEqual(options.columns);
  expect(unknown, 'the column that the page wrote itself is no question').toEqual(['Remarks', 'a = b']);
});

test('a question has the answers of its option', () => {
  const encoding = {
    option: 'encoding',
    message: 'Line 2 is not UTF-8. Is this right: José? Then say --encoding windows-1252; else the name.',
    line: null,
  } as const;
  expect(choicesOf(encoding)[0]?.options).toEqual({ encoding: 'windows-1252' });
  expect(likely(encoding)).toBe('');
  expect(answered(encoding, 'latin1')).toEqual({ encoding: 'latin1' });
  expect(choicesOf({ ...encoding, option: 'dateOrder' }).map(one => one.options)).toEqual([
    { dateOrder: 'dmy' },
    { dateOrder: 'mdy' },
  ]);
  expect(choicesOf({ ...encoding, option: 'format' }).map(one => one.options.format)).toEqual(['csv', 'jsonl', 'copy']);
});

test('members of an object are taken as they are written', () => {
  const text = '{"a":12345678901234567890,"b":{"c":[1.10,{"d":null}]},"e":"x,\\"}","f":[],"g":{}}';
  expect(membersOf(text)).toEqual([
    ['a', '12345678901234567890'],
    ['b', '{"c":[1.10,{"d":null}]}'],
    ['e', '"x,\\"}"'],
    ['f', '[]'],
    ['g', '{}'],
  ]);
  expect(membersOf('{}')).toEqual([]);
});

test('records are written as CSV with all digits, and JSON so that a text in it stays one', () => {
  const lines = [
    '{"n":9007199254740993,"team":{"slug":"a"},"json":{"x":1.10},"t":"","place":{"city":null},"on":true}',
    '{"n":null,"team":null,"json":"5","on":null,"tags":["a","b"],"t":"x \\"y\\"\\n","place":null}',
  ];
  const columns = columnsOf(
    `type Person @collection { team: Team! json: JSON tags: [JSON!] place: Place on: Boolean @default(value: true) }
     type Team @collection { slug: String! } type Place { city: String }`,
    'Person',
  );
  expect(toCsv(lines, columns, 'csv')).toBe(
    'n,team.slug,json,t,place,on,tags\r\n9007199254740993,a,"{""x"":1.10}","","{""city"":null}",true,\r\n,,"""5""","x ""y""\n",,,"[""a"",""b""]"\r\n',
  );
});

test('a table has its columns of keys also where they are empty, and a key that is a number is no formula', () => {
  const columns = columnsOf(
    `type Person @collection { id: ID! room: Room team: Team json: JSON }
     type Room @collection { floor: Int! @unique } type Team @collection { slug: String! @unique }`,
    'Person',
  );
  const head = '\ufeffroom.floor,team.slug,json\r\n';
  const table = (...lines: string[]) => toCsv(lines, columns, 'spreadsheet');
  expect(table()).toBe(head);
  expect(table('{"room":null,"team":{"slug":"JSON"},"json":null}'), 'like a title').toBe(`${head},"JSON",\r\n`);
  expect(table('{"room":null,"team":null,"json":null}')).toBe(`${head}\\N,,\r\n`);
  expect(table('{"room":{"floor":-1},"team":{"slug":"-1"},"json":"=1"}')).toBe(`${head}-1,'-1,"""=1"""\r\n`);
});

test('a formula behind a semicolon, a tab or a line break is marked for a spreadsheet', () => {
  const row = (text: string, table: 'csv' | 'spreadsheet') =>
    toCsv([JSON.stringify({ t: text })], new Map(), table).replace(/^\ufeff?t\r\n|\r\n$/g, '');
  expect(row('a;=1+1;', 'spreadsheet')).toBe(`"a;'=1+1;"`);
  expect(row('=a\t@b\r\n-c', 'spreadsheet')).toBe(`"'=a\t'@b\r\n'-c"`);
  expect(row(`a;"=1;'+2`, 'spreadsheet')).toBe(`"a;'""=1;''+2"`);
  expect(row('a;b', 'spreadsheet')).toBe('"a;b"');
  expect(row('a;=1+1;', 'csv')).toBe('a;=1+1;');
});

test('an export comes line by line, and one that breaks off fails', async () => {
  const body = (end: (controller: ReadableStreamDefaultController) => void) =>
    new ReadableStream({
      start(controller) {
        for (const part of ['{"a":"', 'é"}\n{"a"', ':2}\n']) controller.enqueue(new TextEncoder().encode(part));
        end(controller);
      },
    });
  const lines = async () => {
    const found: string[] = [];
    for await (const line of exportLines('A', false)) found.push(line);
    return found;
  };
  vi.stubGlobal('fetch', async () => new Response(body(controller => controller.close())));
  expect(await lines()).toEqual(['{"a":"é"}', '{"a":2}']);
  vi.stubGlobal('fetch', async () => new Response(body(controller => controller.error(new TypeError('reset')))));
  await expect(lines()).rejects.toThrow('did not respond');
  vi.stubGlobal('fetch', async () => Response.json({ errors: [{ message: 'There is no A.' }] }, { status: 400 }));
  await expect(lines()).rejects.toThrow('There is no A.');
});

test('rejected rows of a table stand under its header as they were written, with the reason behind them', () => {
  const text = 'People\r\n\r\n"name";note; age\r\nAda;"a;\r\nb";many\r\nBob;;7\r\nEve\r\n';
  const reject = (line: number, field = '') => ({
    line,
    field,
    reason: 'It is "odd": say --null many.',
    problem: 'It is "odd".',
  });
  expect(rejectedRows(text, ['name', 'note', 'age'], [reject(4, 'age'), reject(7)])).toBe(
    `"name";note; age;${REASON}\r\nAda;"a;\r\nb";many;"age: It is ""odd""."\r\nEve;;;"It is ""odd""."\r\n`,
  );
  expect(rejectedRows(text, ['name', 'age'], [reject(4)])).toBeUndefined();
});

test('rejected objects stand on a line each, however they lay in the file', () => {
  const rejects = [{ line: 2, field: 'a', reason: 'No.' }];
  const rejected = `{"${REASON}":"a: No.","a":2}\n`;
  expect(rejectedObjects('{"a":1}\n{"a":2}\n{"a":3}\n', rejects)).toBe(rejected);
  expect(rejectedObjects('[{"a":1},\n{"a":2},\n{"a":3}]\n', rejects)).toBe(rejected);
  expect(rejectedObjects('[\n  {\n    "a":2\n  },\n  {"a":3}\n]\n', rejects)).toBe(rejected);
  expect(rejectedObjects('{"a":1}\n{"a":\n', rejects), 'no object, and still the line').toContain('"a":');
  expect(rejectedObjects('\n[{"a":1},{"a":2}]', rejects), 'which one is not known').toBeUndefined();
});

test('a file is read in its encoding, packed or not', async () => {
  const file = (name: string, parts: BlobPart[]) => new File(parts, name);
  expect(await textOf(file('a.csv', [new Uint8Array([0x4a, 0xe9])]), 'windows-1252')).toBe('Jé');
  expect(await textOf(file('a.csv', [new Uint8Array([0xff, 0xfe, 0x4a, 0, 0xe9, 0])]))).toBe('Jé');
  const packed = new Blob(['Jé']).stream().pipeThrough(new CompressionStream('gzip'));
  expect(await textOf(file('a.csv.gz', [await new Response(packed).blob()]))).toBe('Jé');
  await expect(textOf(file('a.csv.zst', ['x']))).rejects.toThrow('zstd');
});
