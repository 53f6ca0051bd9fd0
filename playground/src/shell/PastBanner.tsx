//! Time travel stays on while other pages than Query and Data are open. They say so, and lead back.

import type { Page } from '../pages';
import { asOf, travelTo } from '../state/past';
import { Time } from '../ui/Time';

export function PastBanner({ page }: { page: Page }) {
  if (!asOf.value || page.inPast === 'follows') return null;
  return (
    <p class="note past-note">
      <span class="grow">
        <b>Time travel is on:</b> Query and Data read <Time short of={asOf.value} />. This page shows the present
        {page.inPast === 'read-only' && ', and cannot write'}.
      </span>
      <button type="button" class="plain" onClick={() => travelTo(undefined)}>
        Back to now
      </button>
    </p>
  );
}
