//! A small panel at a place of the page, and a menu in one. Escape, or a click elsewhere, closes it and gives the focus back.

import type { ComponentChildren, TargetedKeyboardEvent } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import './popover.css';

/** What it opens below, in the viewport. */
export type Anchor = Pick<DOMRect, 'left' | 'top' | 'bottom'>;

interface Props {
  label: string;
  at: Anchor;
  role?: 'dialog' | 'menu';
  onClose(): void;
  children: ComponentChildren;
}

const MARGIN = 8;

export function Popover({ label, at, role = 'dialog', onClose, children }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const latest = useRef(onClose);
  latest.current = onClose;
  useLayoutEffect(() => {
    const element = box.current as HTMLDivElement;
    const place = () => {
      const { offsetWidth: width, offsetHeight: height } = element;
      const top = at.bottom + height + MARGIN <= innerHeight ? at.bottom + 2 : at.top - height - 2;
      element.style.left = `${Math.max(MARGIN, Math.min(at.left, innerWidth - width - MARGIN))}px`;
      element.style.top = `${Math.max(MARGIN, top)}px`;
    };
    place();
    const opener = document.activeElement;
    (
      element.querySelector<HTMLElement>('[data-first] :is(input, textarea, select)') ??
      element.querySelector<HTMLElement>('input, select, button:enabled')
    )?.focus();
    const onOutside = ({ target }: Event) => element.contains(target as Node) || latest.current();
    document.addEventListener('pointerdown', onOutside, true);
    addEventListener('resize', place);
    return () => {
      document.removeEventListener('pointerdown', onOutside, true);
      removeEventListener('resize', place);
      const isLost = element.contains(document.activeElement) || document.activeElement === document.body;
      if (isLost && opener instanceof HTMLElement) opener.focus({ preventScroll: true });
    };
  }, []);
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLElement>) => {
    const items = [...event.currentTarget.querySelectorAll<HTMLElement>('[role="menuitem"]')];
    const now = items.indexOf(event.target as HTMLElement);
    const next = { ArrowDown: (now + 1) % items.length, ArrowUp: now - 1, Home: 0, End: -1 }[event.key];
    if (event.key === 'Escape' || (role === 'menu' && event.key === 'Tab')) onClose();
    else if (role === 'menu' && next !== undefined) items.at(next)?.focus();
    else return;
    event.preventDefault();
  };
  return (
    <div
      ref={box}
      class="popover"
      role={role}
      aria-label={label}
      tabIndex={-1}
      onKeyDown={onKeyDown}
      onContextMenu={event => role === 'menu' && event.preventDefault()}
      onFocusOut={({ currentTarget, relatedTarget }) =>
        relatedTarget && !currentTarget.contains(relatedTarget as Node) && onClose()
      }
    >
      {children}
    </div>
  );
}

export interface MenuItem {
  name: string;
  /** Its key, or what else is worth knowing. */
  detail?: string;
  act(): void;
}

/** Groups of items, with a line between them. Items that do not apply are false. */
export type MenuGroups = (MenuItem | false | undefined)[][];

export function Menu({ groups, ...props }: Omit<Props, 'children' | 'role'> & { groups: MenuGroups }) {
  const shown = groups.map(group => group.filter(item => !!item)).filter(group => group.length > 0);
  return (
    <Popover {...props} role="menu">
      {shown.map((group, at) => (
        <div key={at} role="group">
          {group.map(({ name, detail, act }) => (
            <button
              key={name}
              type="button"
              role="menuitem"
              tabIndex={-1}
              onClick={() => {
                props.onClose();
                act();
              }}
            >
              <span class="ellipsis">{name}</span>
              {detail && (
                <span class="muted" aria-hidden="true">
                  {detail}
                </span>
              )}
            </button>
          ))}
        </div>
      ))}
    </Popover>
  );
}
