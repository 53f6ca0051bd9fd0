//! The button that enters the past, and the bar, which loads when it is first shown.

import { messageOf } from '../../api/errors';
import { asOf, isEntering, travelTo } from '../../state/past';
import { useCommands } from '../../ui/commands';
import { onDemand } from '../../ui/onDemand';
import { toast } from '../../ui/Toast';
import { serverNow } from './as-of';

function enterPast(): void {
  serverNow().then(
    now => {
      isEntering.value = true;
      travelTo(now);
    },
    error => toast(messageOf(error)),
  );
}

export function TimeTravelButton() {
  const command = asOf.value
    ? { name: 'Back to now', detail: 'time travel', act: () => travelTo(undefined) }
    : { name: 'Time travel', keywords: 'past history commits undo as of', act: enterPast };
  useCommands('time travel', [command], [command.name]);
  if (asOf.value) return null;
  return (
    <button type="button" class="ghost" onClick={enterPast}>
      Time travel
    </button>
  );
}

export const TimeTravelBar = onDemand(() => import('./Scrubber'));
