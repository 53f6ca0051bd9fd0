//! The button that enters the past, and the place of the bar, which loads when it is first shown.

import { messageOf } from '../../api/errors';
import { asOf, travelTo } from '../../state/past';
import { useCommands } from '../../ui/commands';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { serverNow } from './as-of';

const enterPast = () => void serverNow().then(travelTo, error => toast(messageOf(error)));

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

export function TimeTravelBar({ moment }: { moment: string }) {
  const { value: loaded, error } = useLoaded(() => import('./Scrubber'));
  if (loaded) return <loaded.Scrubber moment={moment} />;
  return (
    <p class="note viewing">
      <span class="grow">{error ?? 'Loading time travel'}</span>
      {error && (
        <button type="button" class="plain" onClick={() => travelTo(undefined)}>
          Back to now
        </button>
      )}
    </p>
  );
}
