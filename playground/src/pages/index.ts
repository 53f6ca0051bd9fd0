//! The pages. Each loads its code and its styles when it is opened.

import type { ComponentType } from 'preact';
import type { Command } from '../ui/commands';

export interface Page {
  id: string;
  name: string;
  /** A path of 20 by 20. */
  icon: string;
  /** The role that opens it. An admin of the cluster has them all; an admin of one database is no monitor. */
  needs?: 'admin' | 'monitor' | 'admin or monitor' | 'cluster admin';
  /** It needs no session, so it also opens while the server refuses the caller. */
  isPublic?: boolean;
  /** It stays in the navigation of a phone. */
  isPrimary?: boolean;
  /** What time travel does to it. By default nothing. */
  inPast?: 'follows' | 'read-only';
  /** Other words that find it in the palette, separated by spaces. */
  keywords?: string;
  load(): Promise<{ default: ComponentType }>;
  /** What the palette offers of this page while any page is shown. Called when the palette opens. */
  commands?(): Promise<Command[]>;
}

/** In the order of the navigation. */
export const GROUPS: Page[][] = [
  [
    {
      id: 'overview',
      name: 'Overview',
      needs: 'admin or monitor',
      icon: 'M3.9 15.5a7.5 7.5 0 1112.2 0zM10 12l3-4.5',
      keywords: 'dashboard metrics monitoring status',
      isPrimary: true,
      load: () => import('./overview/Overview'),
    },
  ],
  [
    {
      id: 'query',
      name: 'Query',
      inPast: 'follows',
      icon: 'M5 5l5 5-5 5M11 15h5',
      keywords: 'graphql editor',
      isPrimary: true,
      load: () => import('./query/Query'),
      commands: () => import('./query/query-commands').then(module => module.commands()),
    },
    {
      id: 'data',
      name: 'Data',
      inPast: 'follows',
      icon: 'M3 4h14v12H3zM3 8h14M3 12h14M8 4v12',
      keywords: 'records grid tables export',
      isPrimary: true,
      load: () => import('./data/Data'),
    },
    {
      id: 'schema',
      name: 'Schema',
      needs: 'admin',
      icon: 'M4 4h5v4H4zM12 12h5v4h-5zM6.5 8v6H12',
      keywords: 'map diagram relations sdl',
      isPrimary: true,
      load: () => import('./schema/Schema'),
      commands: () => import('./schema/schema-commands').then(found => found.commands()),
    },
    {
      id: 'functions',
      name: 'Functions',
      needs: 'admin',
      icon: 'M14.5 3.5c-5-1.5-3 14.5-9 13M6.5 8.5h7',
      keywords: 'javascript module triggers webhooks hooks schedules',
      load: () => import('./functions/Functions'),
    },
    {
      id: 'live',
      name: 'Live',
      icon: 'M2 10h4l2.5-6 3 12 2.5-6h4',
      keywords: 'subscriptions changes stream',
      load: () => import('./live/Live'),
    },
    {
      id: 'sql',
      name: 'SQL',
      inPast: 'read-only',
      needs: 'admin',
      icon: 'M3 4h14v12H3zM6 8l2.5 2L6 12M10.5 12H14',
      keywords: 'console postgres postgresql psql select tables',
      load: () => import('./sql/Sql'),
    },
    {
      id: 'buckets',
      name: 'Buckets',
      inPast: 'read-only',
      icon: 'M4 5.5c0-2 12-2 12 0s-12 2-12 0zM4 5.5L5.5 15c.3 2 8.7 2 9 0L16 5.5',
      keywords: 'key-value kv cache counter',
      load: () => import('./buckets/Buckets'),
      commands: () => import('./buckets/bucket-commands').then(module => module.commands()),
    },
  ],
  [
    {
      id: 'access',
      name: 'Access',
      needs: 'admin',
      icon: 'M4.5 9h11v8h-11zM7 9V6a3 3 0 016 0v3M10 12v2',
      keywords: 'security',
      load: () => import('./access/Access'),
    },
    {
      id: 'compare',
      name: 'Compare',
      needs: 'admin',
      icon: 'M6 9a2.2 2.2 0 100-4.4A2.2 2.2 0 006 9zM14 9a2.2 2.2 0 100-4.4A2.2 2.2 0 0014 9zM2.5 15.5a3.5 4 0 017 0M10.5 15.5a3.5 4 0 017 0',
      keywords: 'two users roles side by side view as rules access',
      load: () => import('./compare/Compare'),
    },
    {
      id: 'simulation',
      name: 'Simulation',
      icon: 'M7 3h6M8.5 3v5L4 15.5A1 1 0 005 17h10a1 1 0 001-1.5L11.5 8V3M6 12.5h8',
      keywords: 'test workload seeds faults invariants race report',
      load: () => import('./simulation/Simulation'),
    },
  ],
  [
    {
      id: 'indexes',
      name: 'Indexes',
      needs: 'admin',
      icon: 'M4 5h12M4 9h8M4 13h10M4 17h5',
      keywords: 'plans explain',
      load: () => import('./indexes/Indexes'),
    },
    {
      id: 'cluster',
      name: 'Cluster',
      needs: 'monitor',
      icon: 'M8 3h4v4H8zM3 13h4v4H3zM13 13h4v4h-4zM9 7l-3.5 6M11 7l3.5 6M7 15h6',
      keywords: 'nodes shards replicas',
      load: () => import('./cluster/Cluster'),
    },
    {
      id: 'databases',
      name: 'Databases',
      needs: 'cluster admin',
      icon: 'M4 5c0-3 12-3 12 0S4 8 4 5v10c0 3 12 3 12 0V5M4 10c0 3 12 3 12 0',
      keywords: 'quotas drop undrop purge delete tenants',
      load: () => import('./databases/Databases'),
      commands: () => import('./databases/database-commands').then(module => module.commands()),
    },
  ],
  [
    {
      id: 'manual',
      name: 'Manual',
      isPublic: true,
      icon: 'M10 5.5C8.5 4 5.5 3.8 3 4.5v11c2.5-.7 5.5-.5 7 1 1.5-1.5 4.5-1.7 7-1v-11c-2.5-.7-5.5-.5-7 1zM10 5.5v11',
      keywords: 'documentation guide reference tutorial',
      load: () => import('./manual/Manual'),
      commands: () => import('./manual/manual-commands').then(module => module.commands()),
    },
  ],
];

export const PAGES = GROUPS.flat();

/** An address that names no page opens Query. */
export const pageOf = (id: string): Page => PAGES.find(page => page.id === id) ?? pageOf('query');
