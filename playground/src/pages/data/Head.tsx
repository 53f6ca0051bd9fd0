//! The head of a column: its name sorts and is dragged to move the column, its edge is dragged to size it.

import type { TargetedPointerEvent } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { Collection, Field } from '../../collection';
import { isAdmin } from '../../state/session';
import { Lock } from '../../ui/Lock';
import { moveColumn, resizeColumn } from './layout';
import type { Sort } from './read';
import { show } from './view';

interface Props {
  collection: Collection;
  field: Field;
  width: number;
  sort?: Sort;
  /** The index that begins with the field. */
  index?: string;
  isEncrypted: boolean;
}

const DRAGGED = 'application/x-vivarium-column';

export function Head({ collection, field, width, sort, index, isEncrypted }: Props) {
  const { name } = field;
  const [isTarget, setTarget] = useState(false);
  const grabbed = useRef<{ x: number; width: number } | undefined>(undefined);
  const isSorted = sort?.field === name;
  const turn = () =>
    show(collection, { sort: isSorted && sort.descending ? undefined : { field: name, descending: isSorted } });
  const type = `${field.list || field.kind === 'many' ? `[${field.type}]` : field.type}${field.required ? '!' : ''}`;
  const isSortable = collection.orders.includes(name);
  const indexed = index
    ? `Indexed by ${index}`
    : isAdmin.value && isSortable && 'Not indexed: sorting reads all records';
  const encrypted = isEncrypted && 'Encrypted: an index serves only equality';
  const grab = (event: TargetedPointerEvent<HTMLElement>) => {
    event.preventDefault();
    event.currentTarget.setPointerCapture(event.pointerId);
    grabbed.current = { x: event.clientX, width };
  };
  return (
    <>
      <div
        class={isTarget ? 'head target' : 'head'}
        title={[`${name}: ${type}`, field.description, indexed, encrypted].filter(Boolean).join('\n')}
        draggable={name !== 'id'}
        onDragStart={event => event.dataTransfer?.setData(DRAGGED, name)}
        onDragOver={event => {
          if (!event.dataTransfer?.types.includes(DRAGGED)) return;
          event.preventDefault();
          setTarget(true);
        }}
        onDragLeave={() => setTarget(false)}
        onDrop={event => {
          setTarget(false);
          moveColumn(collection, event.dataTransfer?.getData(DRAGGED) ?? '', name);
        }}
      >
        {isSortable ? (
          <button type="button" class={index ? 'sort indexed' : 'sort'} tabIndex={-1} onClick={turn}>
            {name}
            {isSorted && (sort.descending ? ' ↓' : ' ↑')}
          </button>
        ) : (
          <span class="ellipsis">{name}</span>
        )}
        {isEncrypted && <Lock />}
        <MenuButton />
      </div>
      <span
        class="resizer"
        onPointerDown={grab}
        onPointerMove={({ clientX }) =>
          grabbed.current && resizeColumn(collection, name, grabbed.current.width + clientX - grabbed.current.x)
        }
        onLostPointerCapture={() => {
          grabbed.current = undefined;
        }}
        onDblClick={() => resizeColumn(collection, name)}
      />
    </>
  );
}

/** What Shift-F10 does, for a mouse or a finger. The grid handles its click. */
export function MenuButton() {
  return (
    <button type="button" class="opens-menu" aria-hidden="true" tabIndex={-1} title="Menu">
      <svg viewBox="0 0 16 16" width="12" height="12">
        <path d="M4 6l4 4 4-4" fill="none" stroke="currentColor" stroke-width="1.6" />
      </svg>
    </button>
  );
}
