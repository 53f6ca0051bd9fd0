//! What the palette offers of the Query page, from every page.

import { go } from '../../router';
import { readSaved } from '../../state/saved';
import { collections, schema } from '../../state/server';
import type { Command } from '../../ui/commands';
import { loadSteps } from './examples';

export async function commands(): Promise<Command[]> {
  const [saved, steps] = await Promise.all([
    readSaved(),
    // Without the server there are no examples; the header says so.
    loadSteps(schema.value, collections.value).catch(() => []),
  ]);
  const open = (parameters: Record<string, string>) => () => go('query', '', parameters);
  return [
    {
      name: 'Use this in my app',
      detail: 'code for the open operation',
      keywords: 'snippet endpoint client typescript javascript python urql apollo curl rest',
      act: open({ use: '' }),
    },
    ...saved.map(one => ({ name: one.name, detail: 'saved', act: open({ saved: one.id }) })),
    ...(steps.length > 0 ? [{ name: 'Take the tour', detail: 'examples', act: open({ tour: '' }) }] : []),
    ...steps.map(step => ({ name: step.name, detail: 'example', keywords: 'tour', act: open({ tour: step.id }) })),
  ];
}
