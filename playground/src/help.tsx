//! All keys, from the one table of them, and what the page is made of.

import { MAIN, pathOf } from './api/connection';
import { messageOf } from './api/errors';
import { href } from './router';
import { SHORTCUTS, type Shortcut, shown } from './shortcuts';
import { health, sdl } from './state/server';
import { isMonitor } from './state/session';
import { Dialog } from './ui/Dialog';
import { saveFile, saveRoute } from './ui/download';
import { toast } from './ui/Toast';

/** Beside the folder of the scripts, under any path prefix. */
const LICENCES = new URL(/* @vite-ignore */ '../LICENSES.md', import.meta.url).href;

const PLACES: Record<Shortcut['where'], string> = {
  everywhere: 'Everywhere',
  query: 'Query',
  editor: 'In an editor',
  schema: 'Schema',
  data: 'Data',
};

export function Help({ onClose }: { onClose(): void }) {
  const all: Shortcut[] = Object.values(SHORTCUTS);
  return (
    <Dialog label="Keys" onClose={onClose}>
      <div class="body" role="region" aria-label="Keys" tabIndex={0}>
        {Object.entries(PLACES).map(([where, name]) => {
          const here = all.filter(one => one.where === where);
          return (
            here.length > 0 && (
              <section key={where}>
                <h3>{name}</h3>
                <dl class="keys">
                  {here.map(one => (
                    <Key key={one.key} shortcut={one} />
                  ))}
                </dl>
              </section>
            )
          );
        })}
        <h3>About</h3>
        <p class="muted">
          <a href={href('manual')} onClick={onClose}>
            Read the manual
          </a>{' '}
          of this version here, or run <code>vivarium docs</code>. Language models start at{' '}
          <a href={pathOf('/playground/llms.txt', MAIN)}>llms.txt</a>.
        </p>
        <p class="muted">
          Vivarium {health.value?.status?.release}. This page contacts only this server. What you write stays in this
          browser. <a href={LICENCES}>Licences</a> ·{' '}
          <button
            type="button"
            class="link"
            disabled={!sdl.value}
            onClick={() => saveFile('schema.graphql', [sdl.value])}
          >
            schema.graphql
          </button>
          {isMonitor.value && (
            <>
              {' '}
              ·{' '}
              <button
                type="button"
                class="link"
                onClick={() =>
                  saveRoute('/metrics', 'metrics.txt', { database: MAIN }).catch(error => toast(messageOf(error)))
                }
              >
                metrics
              </button>
            </>
          )}
        </p>
      </div>
      <form method="dialog" class="buttons">
        <button type="submit" class="plain">
          Close
        </button>
      </form>
    </Dialog>
  );
}

function Key({ shortcut }: { shortcut: Shortcut }) {
  return (
    <>
      <dt>
        <kbd>{shown(shortcut.key)}</kbd>
      </dt>
      <dd>{shortcut.name}</dd>
    </>
  );
}
