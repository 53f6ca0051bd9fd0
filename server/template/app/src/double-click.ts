// A button often disappears when it is clicked. The second click of a double click must not hit what takes its place.

const DOUBLE_CLICK_MS = 500;
const DOUBLE_CLICK_PIXELS = 8;

export function ignoreDoubleClicks() {
  let first: MouseEvent | undefined;

  function check(click: MouseEvent) {
    // A key press has no position.
    if (click.detail === 0) return;
    const isNear = first && Math.hypot(click.x - first.x, click.y - first.y) < DOUBLE_CLICK_PIXELS;
    if (first && isNear && click.timeStamp - first.timeStamp < DOUBLE_CLICK_MS) {
      click.preventDefault();
      click.stopPropagation();
    } else if ((click.target as Element).closest('button')) first = click;
  }

  addEventListener('click', check, { capture: true });
}
