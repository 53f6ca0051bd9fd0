//! The navigation: a rail at the left, or a bar at the bottom of a narrow window.

import { Fragment } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { GROUPS, type Page } from '../pages';
import { href, route } from '../router';
import { Icon } from '../ui/Icon';

export function Rail({ page }: { page: Page }) {
  const [isOpen, setOpen] = useState(false);
  const more = useRef<HTMLButtonElement>(null);
  /** Where somebody was on each page: the rail leads back there. */
  const places = useRef(new Map<string, string>());
  if (route.value.page === page.id) places.current.set(page.id, location.hash);
  const closeByEscape = (event: KeyboardEvent) => {
    if (event.key !== 'Escape' || !isOpen) return;
    setOpen(false);
    more.current?.focus();
  };
  return (
    <nav class="rail" aria-label="Pages" data-open={isOpen || undefined} onKeyDown={closeByEscape}>
      {GROUPS.map((group, at) => (
        <Fragment key={at}>
          {at > 0 && <hr />}
          {group.map(({ id, name, icon, isPrimary }) => (
            <a
              key={id}
              class={isPrimary ? undefined : 'secondary'}
              href={(page.id !== id && places.current.get(id)) || href(id)}
              aria-current={page.id === id ? 'page' : undefined}
              onClick={() => setOpen(false)}
            >
              <Icon path={icon} />
              <span>{name}</span>
            </a>
          ))}
        </Fragment>
      ))}
      <button ref={more} type="button" class="more" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Icon path={isOpen ? 'M5 8l5 5 5-5' : 'M5 12l5-5 5 5'} />
        <span>{isOpen ? 'Fewer' : 'More'}</span>
        <span class="unseen"> pages</span>
      </button>
    </nav>
  );
}
