//! The mark of an encrypted field.

import { Icon } from './Icon';

export function Lock() {
  return (
    <span class="lock" role="img" aria-label="encrypted">
      <Icon path="M5 9h10v7H5zM7 9V7a3 3 0 0 1 6 0v2" size={14} />
    </span>
  );
}
