//! The oldest databases as entries of the palette.

import { database, homeOf } from '../../api/connection';
import { findDatabases, isActive } from '../../api/databases';
import { go, href, route } from '../../router';
import { privileges } from '../../state/session';
import type { Command } from '../../ui/commands';

export async function commands(): Promise<Command[]> {
  if (!privileges.value?.clusterAdmin) return [];
  const others = (await findDatabases()).databases.filter(one => isActive(one) && one.name !== database);
  return [
    { name: 'New database', detail: 'command', keywords: 'create', act: () => go('databases', 'new') },
    ...others.map(({ name }) => ({
      name,
      detail: 'database',
      act: () => location.assign(homeOf(name) + href(route.value.page)),
    })),
  ];
}
