//! A titled part of a page that scrolls as a whole.

import type { ComponentChildren } from 'preact';

interface Props {
  title: string;
  /** What stands beside the title: a state, a link, a button. */
  aside?: ComponentChildren;
  /** It takes the whole row. */
  whole?: boolean;
  id?: string;
  children: ComponentChildren;
}

export function Card({ title, aside, whole, id, children }: Props) {
  return (
    <section class={whole ? 'card whole' : 'card'} id={id} aria-label={title} tabIndex={id ? -1 : undefined}>
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}
