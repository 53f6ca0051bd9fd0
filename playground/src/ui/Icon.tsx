//! A line drawing beside a name or in a labelled button.

/** `path` is drawn on a square of 20 by 20. */
export function Icon({ path, size = 18 }: { path: string; size?: number }) {
  return (
    <svg class="glyph" viewBox="0 0 20 20" width={size} height={size} aria-hidden="true">
      <path
        d={path}
        fill="none"
        stroke="currentColor"
        stroke-width="1.4"
        stroke-linecap="round"
        stroke-linejoin="round"
      />
    </svg>
  );
}
