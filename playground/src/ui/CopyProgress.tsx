//! How far the copy of a database is.

import type { Copy } from '../api/databases';
import { size } from '../words';

export function CopyProgress({ copy: { source, progress } }: { copy: Copy }) {
  const [value, max] = [Number(progress?.copiedBytes), Number(progress?.totalBytes)];
  return (
    <span class="muted">
      <progress aria-label={`Copying ${source}`} {...(max > 0 && { value, max })} /> Copying {source}
      {max > 0 && `: ${size(value)} of ${size(max)}`}
    </span>
  );
}
