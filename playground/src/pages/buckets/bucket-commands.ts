//! The buckets in the palette.

import { go } from '../../router';
import type { Command } from '../../ui/commands';
import { loadBuckets } from './kv';

export const commands = async (): Promise<Command[]> =>
  (await loadBuckets()).map(name => ({ name, detail: 'bucket', act: () => go('buckets', name) }));
