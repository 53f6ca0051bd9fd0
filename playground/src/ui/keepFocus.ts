//! The focus stays near when what had it goes: a key that follows must not begin at the top of the page.

const FOCUSABLE = '[tabindex], a[href], button, input, select, textarea';

/** The elements around the one that had the focus last, from the inside. */
let around: Element[] = [];
let isTouched = false;

function follow(event: FocusEvent): void {
  around = event.composedPath().filter(one => one instanceof Element);
}

/** No key follows a finger, and a cell that has the focus would open at its next tap. */
function note(event: Event): void {
  isTouched = event instanceof PointerEvent && event.pointerType === 'touch';
}

/** Gives the focus to the nearest element around the one that is gone, or to the first thing in it that can have it. */
function restore(): void {
  if (isTouched || document.activeElement !== document.body || !around[0] || around[0].isConnected) return;
  const near = around.find(one => one.isConnected);
  around = [];
  const next = near?.matches(FOCUSABLE) ? near : near?.querySelector(FOCUSABLE);
  if (!(next instanceof HTMLElement)) return;
  // A skip link knows where the keys of its page go on.
  if (next.matches('.skip')) next.click();
  if (document.activeElement === document.body) next.focus({ preventScroll: true });
}

/** Watches over a part of the page. */
export function keepFocus(part: Element): () => void {
  const observer = new MutationObserver(restore);
  observer.observe(part, { childList: true, subtree: true });
  document.addEventListener('focusin', follow);
  for (const kind of ['pointerdown', 'keydown']) document.addEventListener(kind, note, true);
  return () => {
    observer.disconnect();
    document.removeEventListener('focusin', follow);
    for (const kind of ['pointerdown', 'keydown']) document.removeEventListener(kind, note, true);
  };
}
