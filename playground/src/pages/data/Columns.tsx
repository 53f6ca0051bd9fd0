//! All columns of a collection in a list: to show, to hide and to order them.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Collection, type Field, fieldNamed } from '../../collection';
import { Dialog } from '../../ui/Dialog';
import { changeLayout, layoutOf, moveColumn, PLAIN, setHidden } from './layout';

/** Beyond these, a name is found by typing it. */
const LISTED_MAX = 100;

export function ColumnsDialog({ collection, onClose }: { collection: Collection; onClose(): void }) {
  const { order, hidden } = layoutOf(collection);
  const [word, setWord] = useState('');
  const matching = order.filter(name => name.toLowerCase().includes(word.trim().toLowerCase()));
  // An element that moves loses the focus.
  const pressed = useRef<HTMLElement | undefined>(undefined);
  useLayoutEffect(() => {
    pressed.current?.focus();
    pressed.current = undefined;
  });
  const mover = (name: string, step: -1 | 1) => {
    const onto = matching[matching.indexOf(name) + step];
    return (
      <button
        type="button"
        class="ghost icon"
        data-repeats
        aria-label={`Move ${name} ${step < 0 ? 'up' : 'down'}`}
        aria-disabled={!onto}
        onClick={event => {
          pressed.current = event.currentTarget;
          if (onto) moveColumn(collection, name, onto);
        }}
      >
        {step < 0 ? '↑' : '↓'}
      </button>
    );
  };
  const others = hidden.filter(name => !matching.includes(name));
  return (
    <Dialog label={`Columns of ${collection.name}`} onClose={onClose}>
      <div class="bar">
        <input
          type="search"
          class="grow"
          aria-label="Find a column"
          placeholder="Find a column"
          value={word}
          onInput={event => setWord(event.currentTarget.value)}
        />
        <button type="button" class="ghost" onClick={() => changeLayout(collection, { hidden: others })}>
          Show all
        </button>
        <button
          type="button"
          class="ghost"
          onClick={() => changeLayout(collection, { hidden: [...others, ...matching] })}
        >
          Hide all
        </button>
      </div>
      <ul class="entries scroll column-list">
        {matching.slice(0, LISTED_MAX).map(name => (
          <li key={name}>
            <label class="check grow">
              <input
                type="checkbox"
                checked={!hidden.includes(name)}
                onChange={event => setHidden(collection, name, event.currentTarget.checked ? 'shown' : 'hidden')}
              />
              <span class="ellipsis">{name}</span> <small class="type">{typeText(fieldNamed(collection, name))}</small>
            </label>
            {mover(name, -1)}
            {mover(name, 1)}
          </li>
        ))}
        {matching.length > LISTED_MAX && (
          <li class="muted">Type a name to find the other {matching.length - LISTED_MAX}.</li>
        )}
        {matching.length === 0 && <li class="muted">No column has this name.</li>}
      </ul>
      <div class="buttons">
        <button type="button" class="ghost" onClick={() => changeLayout(collection, PLAIN)}>
          Reset
        </button>
        <button type="button" class="run" onClick={onClose}>
          Done
        </button>
      </div>
    </Dialog>
  );
}

const typeText = (field?: Field) => (field?.list || field?.kind === 'many' ? `[${field.type}]` : field?.type);
