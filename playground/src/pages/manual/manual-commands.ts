//! The manual's pages and headings, for the palette.

import { manualHref } from '../../router';
import type { Command } from '../../ui/commands';
import { loadContents } from './contents';

const command = (name: string, detail: string, address: string): Command => ({
  name,
  detail,
  isMinor: true,
  act: () => location.assign(manualHref(address)),
});

export async function commands(): Promise<Command[]> {
  const { pages } = await loadContents();
  const titles = pages.map(page => command(page.title, `Manual · ${page.group}`, page.name));
  const headings = pages.flatMap(page =>
    page.sections.map(({ title, anchor }) => command(title, `Manual · ${page.title}`, `${page.name}#${anchor}`)),
  );
  return [...titles, ...headings];
}
