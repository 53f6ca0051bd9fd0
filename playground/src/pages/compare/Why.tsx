//! Why a view may or may not read, update and delete one record: the text of `vivarium access why`.

import { loadExplanation } from '../../api/access';
import type { ViewAs } from '../../api/connection';
import { useLoaded } from '../../ui/useLoaded';

/** Belongs to one view and one id: another needs a new key. */
export function Why({ view, id }: { view: ViewAs; id: string }) {
  const { value: lines, error, reload } = useLoaded(() => loadExplanation(view, id));
  return (
    <section class="compare-why" aria-label={`Explanation for ${view.name}`} tabIndex={0}>
      <button type="button" class="link" onClick={reload}>
        Refresh
      </button>
      {error ? <p role="alert">{error}</p> : <pre>{lines?.join('\n') ?? 'Loading'}</pre>}
    </section>
  );
}
