//! The second click of a double click presses no button, and closes no dialog.

/**
 * The first click may have written something, removed a row, or moved a dialog from under the pointer. Only a button with
 * `data-repeats`, such as a zoom, takes further clicks, and only if it has also got the first.
 */
export function guardDoubleClicks(): void {
  let pressed: Element | null = null;
  const onClick = (event: MouseEvent) => {
    const target = event.target as Element;
    const control = target.matches('dialog') ? target : target.closest('button');
    if (event.detail <= 1) pressed = control;
    else if (control && !(control === pressed && control.hasAttribute('data-repeats'))) {
      event.preventDefault();
      event.stopPropagation();
    }
  };
  addEventListener('click', onClick, { capture: true });
}
