//! A search for one record by its name, in the field of a relation. Without a choice, only a whole name or a key links
//! one.

import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isCancelled, messageOf } from '../../api/errors';
import type { Collection, Input } from '../../collection';
import { count, recordsOf } from '../../words';
import { isComposing } from './keys';
import { findByName, linkOf, type Matches, newRecord, resolve, scannable } from './linking';
import { SCAN_RECORDS_MAX } from './read';

type Key = Record<string, unknown>;

/** A cell keeps the name that is typed, and looks it up when it is left. */
export interface InCell {
  name: string;
  onName(name: string): void;
}

interface Props {
  id: string;
  input: Input;
  /** The collection that is searched. */
  target: Collection;
  placeholder: string;
  inCell?: InCell;
  /** A record is chosen, by a key. */
  connect(key: Key): void;
  /** A record is to be created with these values. */
  create(record: Key): void;
  /** A value was written as the API takes it. */
  onValue(value: unknown): void;
}

/**
 * What links the name that is typed into a field and not chosen, by field. It answers whether the name leads to a
 * record.
 */
const settlers = new Map<string, () => Promise<boolean>>();

/** Links all that is typed into fields of relations, or into one of them. Answers whether it is linked. */
export async function areLinked(id?: string): Promise<boolean> {
  const wanted = [...settlers].filter(([field]) => id === undefined || field === id);
  return (await Promise.all(wanted.map(([, settle]) => settle()))).every(Boolean);
}

/** A value as the API takes it, not a name. */
const LITERAL = /^[[{]/;

/** Enough to gather the letters that are typed together. */
const SEARCH_AFTER_MS = 120;

export function Finder({ id, input, target, placeholder, inCell, connect, create, onValue }: Props) {
  const [text, setText] = useState(inCell?.name ?? '');
  const [fault, setFault] = useState('');
  const { matches, of, at, setAt, isOpen, setOpen, searchAll } = useSearch({ target, input }, text, setFault);
  const isGone = useRef(false);
  /** The text as it is, drawn or not, and the search for it until there is an answer. */
  const latest = useRef<{ typed: string; search?: Promise<boolean> }>({ typed: text });
  useLayoutEffect(
    () => () => {
      isGone.current = true;
    },
    [],
  );
  const done = (act: () => void) => {
    latest.current = { typed: '' };
    setText('');
    setFault('');
    setOpen(false);
    inCell?.onName('');
    act();
  };

  const { found, unsearched } = matches;
  const isCurrent = text.trim() === of;
  const fresh = isCurrent && creatable(matches, { target, input }, of);
  const options = [
    ...found.map(one => ({ ...one, choose: () => done(() => connect({ id: one.id })) })),
    ...(fresh ? [{ id: 'new', name: `Create ${of}`, detail: '', choose: () => done(() => create(fresh)) }] : []),
    ...(unsearched
      ? [
          {
            id: 'all',
            name: `Search all ${recordsOf(target)}`,
            detail: `more than ${count(SCAN_RECORDS_MAX)}`,
            choose: searchAll,
          },
        ]
      : []),
  ];
  const link = async (mine: typeof latest.current): Promise<boolean> => {
    const { typed } = mine;
    try {
      if (LITERAL.test(typed)) {
        const value = linkOf(input, typed);
        done(() => onValue(value));
      } else {
        const key = await resolve(target, input, typed);
        // The form may be closed meanwhile, or another name be typed.
        if (isGone.current || latest.current !== mine) return false;
        done(() => connect(key));
      }
      return true;
    } catch (error) {
      if (latest.current === mine) setFault(messageOf(error));
      return false;
    }
  };
  const settle = async () => {
    const mine = latest.current;
    if (!mine.typed) return true;
    mine.search ??= link(mine).finally(() => {
      mine.search = undefined;
    });
    return mine.search;
  };
  useLayoutEffect(() => {
    settlers.set(id, settle);
    return () => void (settlers.get(id) === settle && settlers.delete(id));
  });
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLInputElement>) => {
    // While a name is looked for, the next Enter belongs to what is around the field.
    if (isComposing(event) || (event.key === 'Enter' && latest.current.search)) return;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const chosen = options[at];
    // These keys go on to the cell, which they leave. For many records, Enter stays for the next name.
    if (inCell && (event.key === 'Tab' || (event.key === 'Enter' && !input.many && chosen?.choose !== searchAll))) {
      if (isOpen && chosen?.choose !== searchAll) chosen?.choose();
      return;
    }
    if (step && options.length > 0) {
      setOpen(true);
      setAt(at < 0 && step < 0 ? options.length - 1 : (at + step + options.length) % options.length);
    } else if (event.key === 'Enter' && isOpen && chosen) chosen.choose();
    else if (event.key === 'Enter' && latest.current.typed) void settle();
    else if (event.key === 'Escape' && isOpen) setOpen(false);
    else return;
    event.preventDefault();
  };
  const isShown = isOpen && options.length > 0;
  return (
    <>
      <input
        id={id}
        role="combobox"
        aria-expanded={isShown}
        aria-controls={isShown ? `${id}-found` : undefined}
        aria-activedescendant={isShown && at >= 0 ? `${id}-found-${at}` : undefined}
        aria-invalid={fault ? 'true' : undefined}
        autocomplete="off"
        placeholder={placeholder}
        value={text}
        onInput={event => {
          latest.current = { typed: event.currentTarget.value.trim() };
          inCell?.onName(latest.current.typed);
          setFault('');
          // What is found for fewer letters is not what is meant.
          setAt(-1);
          setText(event.currentTarget.value);
          setOpen(true);
        }}
        onFocus={() => setOpen(true)}
        onBlur={() => {
          setOpen(false);
          if (!inCell || LITERAL.test(latest.current.typed)) void settle();
        }}
        onKeyDown={onKeyDown}
      />
      {isShown && (
        <ul ref={intoSight} id={`${id}-found`} class="options" role="listbox" aria-label={`Found ${recordsOf(target)}`}>
          {options.map((one, place) => (
            <li
              key={one.id}
              id={`${id}-found-${place}`}
              role="option"
              aria-selected={place === at}
              // Before the field loses the focus.
              onPointerDown={event => {
                event.preventDefault();
                one.choose();
              }}
            >
              {one.name} {one.detail && <span class="muted ellipsis">{one.detail}</span>}
            </li>
          ))}
        </ul>
      )}
      {fault && (
        <p class="bad" role="alert">
          {fault}
        </p>
      )}
    </>
  );
}

type Searched = Pick<Props, 'target' | 'input'>;

/** The record that a name could create: one that is known not to exist. */
const creatable = ({ exact, unsearched }: Matches, { target, input }: Searched, name: string): Key | undefined =>
  name && exact.length === 0 && !unsearched ? newRecord(target, input, name) : undefined;

/** What is found for a text while its list is open. */
function useSearch({ target, input }: Searched, text: string, fail: (message: string) => void) {
  const [{ matches, of }, setFound] = useState({ matches: { found: [], exact: [] } as Matches, of: '' });
  const [isAgreed, setAgreed] = useState(false);
  const searchAll = () => {
    scannable.add(target.name);
    setAgreed(true);
    setAt(-1);
    fail('');
  };
  const [at, setAt] = useState(-1);
  const [isOpen, setOpen] = useState(false);
  const latest = useRef(fail);
  latest.current = fail;
  useEffect(() => {
    if (!isOpen) return;
    const controller = new AbortController();
    const timer = setTimeout(() => {
      findByName(target, input, text.trim(), controller.signal).then(
        next => {
          setFound({ matches: next, of: text.trim() });
          // Enter takes the one record of that name, or creates one where nothing is like it. All else needs a choice.
          const isNew = next.found.length === 0 && creatable(next, { target, input }, text.trim());
          setAt(text.trim() && (next.exact.length === 1 || isNew) ? 0 : -1);
        },
        error => !isCancelled(error) && latest.current(messageOf(error)),
      );
    }, SEARCH_AFTER_MS);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [isOpen, text, target.name, isAgreed]);
  return { matches, of, at, setAt, isOpen, setOpen, searchAll };
}

const intoSight = (element: HTMLElement | null): void => element?.scrollIntoView({ block: 'nearest' });
