//! What the palette offers on every page: pages, places in them, collections, and the shell's own commands.

import { viewAs } from '../api/connection';
import { messageOf } from '../api/errors';
import { received, requestOk } from '../api/request';
import { sampleOf } from '../collection';
import { PAGES, pageOf } from '../pages';
import { go } from '../router';
import { SHORTCUTS } from '../shortcuts';
import { collections } from '../state/server';
import { toggleTheme } from '../state/settings';
import { openTab } from '../state/tabs';
import { type Command, useCommands } from '../ui/commands';
import { saveFile } from '../ui/download';
import { toast } from '../ui/Toast';

const place = (name: string, page: string, rest: string, keywords: string): Command => ({
  name,
  detail: pageOf(page).name,
  icon: pageOf(page).icon,
  keywords,
  act: () => go(page, rest),
});

const PLACES = [
  place('Backups', 'overview', 'backups', 'download snapshot'),
  place('Running operations', 'overview', 'running', 'cancel kill queries'),
  place('Slow operations', 'overview', 'slow', 'queries performance'),
  place('Requests and latency', 'overview', 'requests', 'errors charts traffic'),
  place('Disk', 'overview', 'disk', 'storage size space memory'),
  place('Elections', 'cluster', '', 'leader raft timeline nodes shards replicas'),
  place('Function log', 'functions', 'log', 'console errors stack'),
  place('Jobs and deliveries', 'functions', 'jobs', 'queue outbox retry pause resume'),
  place('Rules', 'access', 'rules', 'permissions roles grants'),
  place('Keys', 'access', 'keys', 'api token rotate revoke'),
  place('Users', 'access', 'users', 'accounts sessions block'),
  place('Audit log', 'access', 'audit', ''),
];

async function saveOpenApi(): Promise<void> {
  const response = await requestOk('/openapi.json', { view: viewAs });
  saveFile('openapi.json', [await received(response.blob())]);
}

export function useShellCommands(showHelp: () => void): void {
  useCommands(
    'shell',
    [
      ...PAGES.map(({ id, name, keywords, icon }) => ({ name, detail: 'page', keywords, icon, act: () => go(id) })),
      ...collections.value.map(collection => ({
        name: collection.plural,
        detail: 'query a collection',
        icon: pageOf('query').icon,
        act: () => {
          void openTab({ query: sampleOf(collection), variables: '' });
          go('query');
        },
      })),
      ...collections.value.map(one => ({
        name: one.name,
        detail: 'records',
        icon: pageOf('data').icon,
        act: () => go('data', one.name),
      })),
      ...PLACES,
      {
        name: 'Download the OpenAPI document',
        detail: 'command',
        keywords: 'rest swagger http',
        act: () => void saveOpenApi().catch(error => toast(messageOf(error))),
      },
      { name: SHORTCUTS.help.name, detail: SHORTCUTS.help.key, keywords: 'help shortcuts about', act: showHelp },
      { name: 'Switch theme', detail: 'command', keywords: 'dark light', act: toggleTheme },
    ],
    [collections.value],
  );
}
