//! The second click of a double click presses no other button than the first one did.

/**
 * The first click may remove a row or open a dialog, so that another button is under the pointer. A button × may also
 * stay in its place, and then belong to the next row or tab.
 */
export function guardDoubleClicks(): void {
  let pressed: Element | null = null;
  const onClick = (event: MouseEvent) => {
    const button = (event.target as Element).closest('button');
    if (event.detail <= 1) pressed = button;
    else if (button && (button !== pressed || button.textContent === '×')) {
      event.preventDefault();
      event.stopPropagation();
    }
  };
  addEventListener('click', onClick, { capture: true });
}
