//! One place to go to anything and do anything: type, arrows, Enter.

import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { PAGES } from './pages';
import { keyOf, matching } from './search';
import { type Command, commands } from './ui/commands';
import { Dialog } from './ui/Dialog';
import { Icon } from './ui/Icon';

const COMMAND_ICON = 'M4 10h12M11.5 5.5L16 10l-4.5 4.5';

/** What the pages offer while they are not shown. It arrives after the palette has opened. */
function usePageCommands(): { offered: Command[]; failed: string[] } {
  const [offered, setOffered] = useState<Command[]>([]);
  const [failed, setFailed] = useState<string[]>([]);
  useEffect(() => {
    for (const page of PAGES) {
      page.commands?.().then(
        more => setOffered(before => [...before, ...more.map(one => ({ icon: page.icon, ...one }))]),
        () => setFailed(before => [...before, page.name]),
      );
    }
  }, []);
  return { offered, failed };
}

export function Palette({ onClose }: { onClose(): void }) {
  const [text, setText] = useState('');
  // By its key: entries that arrive later must not move the choice.
  const [chosenKey, choose] = useState<string>();
  const { offered, failed } = usePageCommands();
  // The pages come first.
  const all = useMemo(
    () => [commands.value.get('shell') ?? [], ...commands.value.values(), offered].flat(),
    [commands.value, offered],
  );
  const found = useMemo(() => matching(all, text), [all, text]);
  const at = Math.max(
    0,
    found.findIndex(command => keyOf(command) === chosenKey),
  );
  useLayoutEffect(() => {
    document.getElementById(`option-${at}`)?.scrollIntoView({ block: 'nearest' });
  }, [at, text]);
  const act = (command: Command | undefined) => {
    if (!command) return;
    onClose();
    command.act();
  };
  /** What Enter means: what was typed may not be shown yet. */
  const chosen = (typed: string) => (typed === text ? found[at] : matching(all, typed)[0]);
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLInputElement>) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const next = step && found.at((at + step) % found.length);
    if (next) choose(keyOf(next));
    else if (event.key === 'Enter') act(chosen(event.currentTarget.value));
    else return;
    event.preventDefault();
  };
  return (
    <Dialog label="Search or run a command" onClose={onClose}>
      <div class="palette-input">
        <input
          class="grow"
          role="combobox"
          aria-label="Search or run a command"
          aria-expanded={found.length > 0}
          aria-controls="palette-options"
          aria-activedescendant={found.length > 0 ? `option-${at}` : undefined}
          placeholder="Page, collection, operation, command"
          spellcheck={false}
          value={text}
          onInput={event => {
            setText(event.currentTarget.value);
            choose(undefined);
          }}
          onKeyDown={onKeyDown}
        />
      </div>
      <ul id="palette-options" class="options" role="listbox" aria-label="Matches" hidden={found.length === 0}>
        {found.map((command, index) => (
          <li
            key={keyOf(command)}
            id={`option-${index}`}
            role="option"
            aria-selected={index === at}
            onPointerMove={() => choose(keyOf(command))}
            onClick={() => act(command)}
          >
            <Icon path={command.icon ?? COMMAND_ICON} size={16} />
            <span class="grow ellipsis">{command.name}</span>
            <span class="muted">{command.detail}</span>
          </li>
        ))}
      </ul>
      <div role="status">
        {found.length === 0 && <p class="pad muted">No matches</p>}
        {failed.length > 0 && <p class="pad muted">The entries of {failed.join(', ')} could not be loaded.</p>}
      </div>
    </Dialog>
  );
}
