//! What the Schema page says around its map and its text.

import { isOfModule } from '../../api/admin';
import { chooseFiles } from '../../ui/file-drop';
import { counted } from '../../words';
import { applied, changes, FIRST_SCHEMA, faults, isChanged, isExample, propose } from './declared';

interface Props {
  isMap: boolean;
  onFault(line: number, column: number): void;
  onText(sdl: string): void;
}

export function Notes({ isMap, onFault, onText }: Props) {
  const fault = faults.value.find(one => !isOfModule(one));
  if (!isMap) return null;
  if (fault) {
    return (
      <p class="note bad-note">
        <span class="grow">The draft has {counted(faults.value.length, 'error')}, so the map may be incomplete.</span>
        <button type="button" class="plain" onClick={() => onFault(fault.line, fault.column)}>
          Show in the text
        </button>
      </p>
    );
  }
  if (!isExample()) return null;
  return (
    <p class="note">
      <span class="schema-sentence">
        <b>This is an example.</b> Change it and apply it, or drop a CSV or JSON file here.
      </span>
      <button type="button" class="plain" onClick={() => onText('')}>
        Start empty
      </button>
    </p>
  );
}

export function NoCollections({ onNew }: { onNew(): void }) {
  return (
    <div class="empty">
      <h2>No collections yet</h2>
      <p>Drop a CSV or JSON file here to get a collection with its records, or describe one in a form.</p>
      <p class="schema-ways">
        <button type="button" class="plain" onClick={chooseFiles}>
          Choose a file
        </button>
        <button type="button" class="plain" onClick={onNew}>
          Create a collection
        </button>
        {applied.value?.version === 0 && (
          <button type="button" class="plain" onClick={() => propose(FIRST_SCHEMA)}>
            Use the example
          </button>
        )}
      </p>
    </div>
  );
}

/** `onReview` shows the changes, where they are not beside the map. */
export function Status({ collections, onReview }: { collections: number; onReview(): void }) {
  return (
    <div class="status" role="status">
      <span>{applied.value?.version ? `version ${applied.value.version} is live` : 'no schema yet'}</span>
      <span>{counted(collections, 'collection')}</span>
      {isChanged() && <span class="warn">● not applied</span>}
      {isChanged() && (
        <button type="button" class="link schema-review" onClick={onReview}>
          Review {changes.value.length > 0 && counted(changes.value.length, 'change')}
        </button>
      )}
    </div>
  );
}
