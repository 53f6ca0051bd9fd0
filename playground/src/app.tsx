//! The shell. It paints without the editor and without the schema; both arrive after it.

import type { ComponentType } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { MAIN, urlOf } from './api/connection';
import { isDataUnavailable } from './api/http';
import { received } from './api/request';
import { Help } from './help';
import { type Page, pageOf } from './pages';
import { Palette } from './palette';
import { route } from './router';
import { useShellCommands } from './shell/commands';
import { AnonymousBanner, Gate } from './shell/Gate';
import { CallerButtons, DatabaseButton, IdentityDialogs } from './shell/Identity';
import { PastBanner } from './shell/PastBanner';
import { Rail } from './shell/Rail';
import { ViewAsBanner } from './shell/ViewAs';
import { isKey, isWriting, SHORTCUTS, shown } from './shortcuts';
import { health, isServerUnavailable, outage, returned, trouble, watchServer } from './state/server';
import { session } from './state/session';
import { theme, toggleTheme } from './state/settings';
import { atOnce } from './ui/atOnce';
import { Icon } from './ui/Icon';
import { keepFocus } from './ui/keepFocus';
import { SkipLink } from './ui/SkipLink';
import { Toasts } from './ui/Toast';
import { counted } from './words';

const SEARCH = 'M9 3.5a5.5 5.5 0 100 11 5.5 5.5 0 000-11zM13 13l4 4';
const THEMES = {
  dark: 'M16.5 12A7 7 0 018 3.5 7 7 0 1016.5 12z',
  light:
    'M10 7a3 3 0 100 6 3 3 0 000-6zM10 2v2M10 16v2M2 10h2M16 10h2M4.3 4.3l1.4 1.4M14.3 14.3l1.4 1.4M4.3 15.7l1.4-1.4M14.3 5.7l1.4-1.4',
};

export function App() {
  const [over, setOver] = useState<'palette' | 'help'>();
  const page = pageOf(route.value.page);

  useEffect(() => {
    document.title = `${page.name} · Vivarium`;
  }, [page]);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (isKey(event, SHORTCUTS.palette.key)) atOnce(() => setOver('palette'));
      else if (isKey(event, SHORTCUTS.help.key) && !isWriting(event.target)) setOver('help');
      else return;
      event.preventDefault();
    };
    // A key that is held down writes once.
    const onRepeat = (event: KeyboardEvent) => {
      const writes = [SHORTCUTS.run, SHORTCUTS.apply, SHORTCUTS.commit].some(({ key }) => isKey(event, key));
      if (!event.repeat || !writes) return;
      event.preventDefault();
      event.stopImmediatePropagation();
    };
    addEventListener('keydown', onRepeat, true);
    addEventListener('keydown', onKeyDown);
    return () => {
      removeEventListener('keydown', onRepeat, true);
      removeEventListener('keydown', onKeyDown);
    };
  }, []);
  const main = useRef<HTMLElement>(null);
  useEffect(() => keepFocus(main.current as HTMLElement), []);
  useFocusOnArrival(main, page);
  useShellCommands(() => setOver('help'));

  return (
    <div class="shell">
      <SkipLink to="page" focus={() => main.current?.focus()} />
      <header class="top">
        <b class="brand">
          <span class="roomy">Vivarium</span>
        </b>
        <DatabaseButton />
        <button
          type="button"
          class="palette-open"
          aria-keyshortcuts="Control+K Meta+K"
          onClick={() => setOver('palette')}
        >
          <Icon path={SEARCH} size={15} />
          <span class="ellipsis grow">Search or run a command</span> <kbd>{shown(SHORTCUTS.palette.key)}</kbd>
        </button>
        <span class="grow" />
        <CallerButtons />
        <button
          type="button"
          class="ghost icon roomy"
          title="Switch theme"
          onClick={toggleTheme}
          aria-label={`Theme: ${theme.value}. Switch theme`}
        >
          <Icon path={THEMES[theme.value]} size={16} />
        </button>
        <button type="button" class="ghost icon roomy" aria-label="Keys and about" onClick={() => setOver('help')}>
          ?
        </button>
        <HealthMark />
      </header>
      <Rail page={page} />
      <main ref={main} id="main" tabIndex={-1}>
        <ViewAsBanner />
        <AnonymousBanner page={page} />
        <PastBanner page={page} />
        <Shown key={page.id} page={page} />
      </main>
      <Toasts />
      <IdentityDialogs />
      {over === 'palette' && <Palette onClose={() => setOver(undefined)} />}
      {over === 'help' && <Help onClose={() => setOver(undefined)} />}
    </div>
  );
}

/** Keys go on in a page that was just opened. So they do after a reload, which is how signing in and "View as" end. */
function useFocusOnArrival(main: { current: HTMLElement | null }, page: Page): void {
  const isFirst = useRef(true);
  useLayoutEffect(() => {
    const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
    const hasArrived = !isFirst.current || navigation?.type === 'reload';
    isFirst.current = false;
    if (hasArrived && !main.current?.contains(document.activeElement)) main.current?.focus();
  }, [page]);
}

/** Pages that were opened before stand there at once. */
const opened = new Map<string, ComponentType>();

async function load({ id, load }: Page): Promise<ComponentType> {
  // A browser remembers that a script could not be fetched, and does not ask for it again: the server is asked first.
  if (opened.size > 0) await received(fetch(urlOf('/health/live', MAIN), { cache: 'no-store' }));
  const { default: component } = await load();
  opened.set(id, component);
  return component;
}

function Shown({ page }: { page: Page }) {
  const [Loaded, setLoaded] = useState(() => opened.get(page.id));
  const [failed, setFailed] = useState(false);
  useEffect(() => {
    if (Loaded) return;
    load(page)
      .then(
        component => {
          setLoaded(() => component);
          setFailed(false);
        },
        () => setFailed(true),
      )
      .finally(watchServer);
  }, [returned.value]);
  if (failed) {
    return (
      <p class="pad">
        This page could not be loaded. Waiting for the server.{' '}
        <button type="button" class="plain" onClick={() => location.reload()}>
          Reload
        </button>
      </p>
    );
  }
  return Loaded ? (
    <Gate page={page}>
      <Loaded />
    </Gate>
  ) : (
    <p class="pad muted">Loading</p>
  );
}

function HealthMark() {
  const found = health.value;
  if (trouble.value) {
    return (
      <span class="health" role="status" title={trouble.value}>
        <span class="dot off" />
        <span>
          {isServerUnavailable.value ? 'unavailable' : 'disconnected'}
          <span class="wide">, {isServerUnavailable.value ? 'retrying' : 'reconnecting'}</span>
        </span>
      </span>
    );
  }
  if (!session.value) return <span class="health" role="status" />;
  const nodes = found?.status ? found.status.voters.length + found.status.learners.length : 0;
  const shards = outage.value?.unavailable.length ?? 0;
  // Those who may not ask about shards learn of them by a request that fails.
  if (shards > 0 || (!found?.status && !outage.value && isDataUnavailable.value)) {
    const what = shards > 0 ? `${counted(shards, 'shard')} unavailable` : 'data unavailable';
    return (
      <span class="health" role="status" title={what}>
        <span class="dot off" />
        <span>
          degraded<span class="wide"> · {what}</span>
        </span>
      </span>
    );
  }
  const down = outage.value?.nodes.filter(node => !node.reachable).length ?? 0;
  return (
    <span class="health" role="status">
      <span class={down > 0 ? 'dot partly' : 'dot on'} />
      <span>
        connected
        <span class="wide">
          {down > 0 ? ` · ${counted(down, 'node')} down` : nodes > 1 ? ` · ${nodes} nodes` : ''}
          {found && ` · schema v${found.schema.version}`}
        </span>
      </span>
    </span>
  );
}
