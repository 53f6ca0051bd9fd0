//! The pages, in the order of the rail. Only those that work are here.

import type { ComponentType } from 'preact';
import type { Command } from '../ui/commands';

export interface Page {
  id: string;
  name: string;
  /** A path of 20 by 20. */
  icon: string;
  /** The role that opens it. An admin of the cluster is also a monitor; an admin of one database is not. */
  needs?: 'admin' | 'monitor';
  /** Other words that find it in the palette, separated by spaces. */
  keywords?: string;
  load(): Promise<{ default: ComponentType }>;
  /** What the palette offers of this page while any page is shown. Called when the palette opens. */
  commands?(): Promise<Command[]>;
}

export const PAGES: Page[] = [
  { id: 'query', name: 'Query', icon: 'M5 5l5 5-5 5M11 15h5', load: () => import('./query/Query') },
  {
    id: 'schema',
    name: 'Schema',
    needs: 'admin',
    icon: 'M4 4h5v4H4zM12 12h5v4h-5zM6.5 8v6H12',
    load: () => import('./schema/Schema'),
  },
  { id: 'data', name: 'Data', icon: 'M3 4h14v12H3zM3 8h14M3 12h14M8 4v12', load: () => import('./data/Data') },
  { id: 'live', name: 'Live', icon: 'M2 10h4l2.5-6 3 12 2.5-6h4', load: () => import('./live/Live') },
  {
    id: 'indexes',
    name: 'Indexes',
    needs: 'admin',
    icon: 'M4 5h12M4 9h8M4 13h10M4 17h5',
    load: () => import('./indexes/Indexes'),
  },
  {
    id: 'access',
    name: 'Access',
    needs: 'admin',
    icon: 'M4.5 9h11v8h-11zM7 9V6a3 3 0 016 0v3M10 12v2',
    load: () => import('./access/Access'),
  },
  {
    id: 'cluster',
    name: 'Cluster',
    needs: 'monitor',
    icon: 'M8 3h4v4H8zM3 13h4v4H3zM13 13h4v4h-4zM9 7l-3.5 6M11 7l3.5 6M7 15h6',
    load: () => import('./cluster/Cluster'),
  },
];
