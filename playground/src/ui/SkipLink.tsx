//! A link that shows only while it has the focus, and moves it past what stands between.

export function SkipLink({ to, focus }: { to: string; focus(): void }) {
  return (
    <a
      class="skip"
      href={location.hash || '#'}
      onClick={event => {
        event.preventDefault();
        focus();
      }}
    >
      Skip to the {to}
    </a>
  );
}
