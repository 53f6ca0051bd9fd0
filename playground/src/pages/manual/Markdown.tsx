//! Shows Markdown as elements. The page's policy allows no HTML from a string, so only marked's lexer is used.

import { Lexer, type MarkedToken, type Token, type Tokens } from 'marked';
import { type ComponentChildren, h } from 'preact';
import { useMemo } from 'preact/hooks';
import { manualHref } from '../../router';
import { CodeBlock } from './CodeBlock';
import type { ManualPage } from './contents';

/** The address of each heading. The server has made the anchors, so that they are those of the command line. */
type Addresses = ReadonlyMap<Token, string>;

const NO_HEADINGS: Addresses = new Map();

/** Each heading has its address as its id. */
export function Markdown({ text, page }: { text: string; page: ManualPage }) {
  const elements = useMemo(() => {
    const tokens = Lexer.lex(text);
    const inOrder = [page.name, ...page.sections.map(({ anchor }) => `${page.name}#${anchor}`)];
    const headings = tokens.filter(token => token.type === 'heading');
    return render(tokens, new Map(headings.map((token, at) => [token, inOrder[at] ?? page.name])));
  }, [text, page]);
  return <>{elements}</>;
}

export function InlineMarkdown({ text }: { text: string }) {
  return <>{render(Lexer.lexInline(text))}</>;
}

function render(tokens: Token[], addresses = NO_HEADINGS): ComponentChildren {
  return (tokens as MarkedToken[]).map(token => renderToken(token, addresses));
}

function renderToken(token: MarkedToken, addresses: Addresses): ComponentChildren {
  switch (token.type) {
    case 'heading': {
      const id = addresses.get(token) ?? '';
      return h(`h${token.depth}`, { id }, <a href={manualHref(id)}>{render(token.tokens)}</a>);
    }
    case 'paragraph':
      return <p>{render(token.tokens)}</p>;
    case 'blockquote':
    case 'strong':
    case 'em':
      return h(token.type, null, render(token.tokens));
    case 'list': {
      const items = token.items.map((item, at) => <li key={at}>{render(item.tokens)}</li>);
      return token.ordered ? <ol start={token.start || 1}>{items}</ol> : <ul>{items}</ul>;
    }
    case 'table':
      return <Table table={token} />;
    case 'code':
      return <CodeBlock text={token.text} info={token.lang ?? ''} />;
    case 'codespan':
      return <code>{token.text}</code>;
    case 'link':
      return <Link link={token} />;
    case 'text':
      return token.tokens ? render(token.tokens) : token.text;
    case 'escape':
      return token.text;
    default:
      return token.raw;
  }
}

function Link({ link }: { link: Tokens.Link }) {
  // An address that stands in the prose, such as that of a local server, is an example.
  if (!link.raw.startsWith('[')) return <>{link.text}</>;
  if (/^https?:/.test(link.href)) {
    return (
      <a href={link.href} target="_blank" rel="noreferrer">
        {render(link.tokens)}
      </a>
    );
  }
  // The server writes each link from the manual's root: `../guide/access.md#rules`.
  const address = link.href.replace('../', '').replace('.md', '');
  return <a href={manualHref(address)}>{render(link.tokens)}</a>;
}

function Table({ table }: { table: Tokens.Table }) {
  const cells = (name: 'th' | 'td', row: Tokens.TableCell[]) =>
    row.map((cell, at) =>
      h(
        name,
        { style: { textAlign: cell.align }, 'data-title': table.header[at]?.text.replaceAll('`', '') },
        render(cell.tokens),
      ),
    );
  return (
    <div class="manual-table" role="group" aria-label="Table" tabIndex={0}>
      <table>
        <thead>
          <tr>{cells('th', table.header)}</tr>
        </thead>
        <tbody>
          {table.rows.map((row, at) => (
            <tr key={at}>{cells('td', row)}</tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
