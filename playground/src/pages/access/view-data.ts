//! Opens the Data page under the rules of a role or a user.

import { switchView, type ViewAs } from '../../api/connection';
import { href } from '../../router';

export function viewData(view: ViewAs, collection?: string): void {
  history.pushState(null, '', href('data', collection));
  switchView(view);
}
