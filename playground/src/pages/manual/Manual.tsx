//! The manual of the server's version: its pages at the side, and one page or the hits of a search.
//!
//! `#/manual/ADDRESS` shows what `vivarium docs ADDRESS` prints, and `#/manual?q=WORDS` is a search.

import { Fragment } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { manualHref, replace, route } from '../../router';
import { useLoaded } from '../../ui/useLoaded';
import { useStateOf } from '../../ui/useStateOf';
import { type Contents, loadContents, loadText, type ManualPage, search } from './contents';
import { InlineMarkdown, Markdown } from './Markdown';
import './manual.css';

const HOME = 'README';

export default function Manual() {
  const { value: contents, error } = useLoaded(loadContents);
  // In a narrow window, the list covers the page until a link is followed.
  const [isListed = false, setListed] = useStateOf<boolean>(route.value);
  if (!contents) return <Pending error={error} />;

  const { rest, parameters } = route.value;
  const words = parameters.get('q') ?? '';
  const address = (Object.hasOwn(contents.errors, rest) ? contents.errors[rest] : rest) || HOME;
  const page = words ? undefined : contents.pages.find(({ name }) => name === address.split('#')[0]);
  return (
    <div class="manual">
      <div class="manual-side">
        <SearchBox words={words} />
        <button type="button" class="plain manual-menu" aria-expanded={isListed} onClick={() => setListed(!isListed)}>
          Contents
        </button>
        <Pages contents={contents} current={page} />
      </div>
      <article key={page?.name} aria-label={page?.title ?? 'Search results'} tabIndex={0}>
        {page ? <Text page={page} address={address} /> : <Hits words={words || rest} />}
      </article>
    </div>
  );
}

function Pending({ error }: { error?: string }) {
  return <p class={error ? 'pad bad' : 'pad muted'}>{error ?? 'Loading'}</p>;
}

function SearchBox({ words }: { words: string }) {
  // A search is one step in the browser's history, however many keys it takes.
  const show = (typed: string) => {
    if (!route.value.parameters.has('q')) history.pushState(null, '');
    replace('manual', route.value.rest, { q: typed });
  };
  return (
    <input
      type="search"
      aria-label="Search the manual"
      placeholder="Search the manual"
      value={words}
      onInput={event => show(event.currentTarget.value)}
    />
  );
}

function Pages({ contents: { pages }, current }: { contents: Contents; current?: ManualPage }) {
  const list = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    list.current?.querySelector('li:has(> [aria-current])')?.scrollIntoView({ block: 'nearest' });
  }, [current]);
  const groups = [...new Set(pages.map(page => page.group))];
  return (
    <nav ref={list} aria-label="Pages of the manual">
      {groups.map(group => (
        <Fragment key={group}>
          <h2>{group}</h2>
          <ul>
            {pages
              .filter(page => page.group === group)
              .map(page => (
                <li key={page.name}>
                  <a href={manualHref(page.name)} aria-current={page === current ? 'page' : undefined}>
                    {page.title}
                  </a>
                  {page === current && <Sections page={page} />}
                </li>
              ))}
          </ul>
        </Fragment>
      ))}
    </nav>
  );
}

function Sections({ page }: { page: ManualPage }) {
  return (
    <ul>
      {page.sections
        .filter(section => section.level === 2)
        .map(({ title, anchor }) => (
          <li key={anchor}>
            <a href={manualHref(`${page.name}#${anchor}`)}>{title}</a>
          </li>
        ))}
    </ul>
  );
}

function Text({ page, address }: { page: ManualPage; address: string }) {
  const { value: text, error } = useLoaded(() => loadText(page.name));
  useLayoutEffect(() => {
    document.getElementById(address)?.scrollIntoView();
  }, [address, text]);
  return text === undefined ? <Pending error={error} /> : <Markdown text={text} page={page} />;
}

/** An excerpt may be a part of a table. Bars in code stay. */
const withoutBars = (excerpt: string): string =>
  excerpt
    .replace(
      /(`[^`]*`)|\s*(?<!\\)\|(?:\s*(?::?-{3,}:?\s*)?\|)*\s*/g,
      (_, code) => code?.replaceAll('\\|', '|') ?? ' · ',
    )
    .replace(/^ · | · $/g, '');

function Hits({ words }: { words: string }) {
  const { value: hits, error } = useLoaded(() => search(words), [words]);
  if (!hits) return <Pending error={error} />;
  return (
    <>
      <h1>Search results</h1>
      <div role="status">{hits.length === 0 && <p>The manual has none of these words.</p>}</div>
      <ol class="manual-hits">
        {hits.map(({ address, title, excerpt }) => (
          <li key={address}>
            <a href={manualHref(address)}>{title}</a> <span class="mono muted">{address}</span>
            <p>
              <InlineMarkdown text={withoutBars(excerpt)} />
            </p>
          </li>
        ))}
      </ol>
    </>
  );
}
