//! A form beside the SDL that it writes, and what that would cost. It changes only the draft: nothing is applied here.

import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { type Change, diffSchema } from '../../../api/admin';
import { messageOf } from '../../../api/errors';
import { Dialog } from '../../../ui/Dialog';
import { Prose } from '../../../ui/Prose';
import { CostBadge } from '../CostBadge';
import { changes, faults, keyOf } from '../declared';
import type { Outline } from '../outline';
import { excerptsOf } from './excerpt';
import type { Form } from './inputs';
import { type Splice, spliced, withoutEmptyExtensions } from './splice';
import './forms.css';

const CHECK_AFTER_MS = 300;

/** What the server says of a text, beyond what it says of the draft already. */
interface Verdict {
  sdl: string;
  changes: Change[];
  errors: string[];
  trouble?: string;
}

async function check(sdl: string): Promise<Verdict> {
  const none = { sdl, changes: [], errors: [] };
  try {
    const found = sdl.trim() ? await diffSchema(sdl) : undefined;
    if (found?.__typename === 'SchemaDiff') {
      const known = new Set(changes.value.map(keyOf));
      return { ...none, changes: found.changes.filter(one => !known.has(keyOf(one))) };
    }
    const known = new Set(faults.value.map(one => one.message));
    return { ...none, errors: found?.errors.map(one => one.message).filter(one => !known.has(one)) ?? [] };
  } catch (error) {
    return { ...none, trouble: messageOf(error) };
  }
}

export interface FormProps {
  outline: Outline;
  /** Replaces the draft, and chooses a type. */
  onWrite(sdl: string, chosen: string | undefined): void;
  onClose(): void;
}

interface Props {
  title: string;
  outline: Outline;
  form: Pick<Form<unknown>, 'isValid' | 'showProblems'>;
  splices: readonly Splice[];
  /** For what exists already: what removing it means, and how the text changes then. */
  removal?: { sentence: string; splices(): Splice[] };
  onWrite(sdl: string, outcome: 'changed' | 'removed'): void;
  onClose(): void;
  children: ComponentChildren;
}

export function SdlForm({ title, outline, form, removal, onWrite, onClose, children, ...props }: Props) {
  const [isRemoving, setIsRemoving] = useState(false);
  const [verdict, setVerdict] = useState<Verdict>();
  const element = useRef<HTMLFormElement>(null);
  const splices = withoutEmptyExtensions(outline, isRemoving && removal ? removal.splices() : props.splices);
  const sdl = spliced(outline.sdl, splices);
  const isValid = isRemoving || form.isValid;
  /** The text that the form shows, until it is written or closed. */
  const shown = useRef<string | undefined>(undefined);
  shown.current = sdl;
  useEffect(() => {
    if (!isValid || sdl === outline.sdl) return;
    const timer = setTimeout(
      () => check(sdl).then(found => shown.current === sdl && setVerdict(found)),
      CHECK_AFTER_MS,
    );
    return () => clearTimeout(timer);
  }, [sdl, isValid]);
  const forget = () => {
    shown.current = undefined;
  };
  useEffect(() => forget, []);

  const write = () => {
    forget();
    onClose();
    if (sdl !== outline.sdl) onWrite(sdl, isRemoving ? 'removed' : 'changed');
  };
  const submit = async (event: Event) => {
    event.preventDefault();
    if (!isValid) {
      form.showProblems();
      setTimeout(() => element.current?.querySelector<HTMLElement>('[aria-invalid]')?.focus());
      return;
    }
    const found = verdict?.sdl === sdl ? verdict : await check(sdl);
    if (shown.current !== sdl) return;
    if (found.errors.length > 0) setVerdict(found);
    else write();
  };
  const current = isValid && verdict?.sdl === sdl ? verdict : undefined;
  return (
    <Dialog label={title} ignoresBackdrop onClose={onClose}>
      <form ref={element} class="sdl-form" onSubmit={event => void submit(event)}>
        <div class="sdl-sides">
          <div class="sdl-inputs">
            <h2>{title}</h2>
            {isRemoving ? <p role="alert">{removal?.sentence}</p> : children}
          </div>
          <div class="sdl-result">
            <Excerpts outline={outline} splices={splices} />
            <div role="status">{current && <Consequences verdict={current} />}</div>
          </div>
        </div>
        <div class="buttons">
          {removal && (
            <button type="button" class="ghost" onClick={() => setIsRemoving(!isRemoving)}>
              {isRemoving ? 'Keep it' : 'Remove…'}
            </button>
          )}
          <span class="grow" />
          <button type="button" class="ghost" onClick={onClose}>
            Cancel
          </button>
          {current && current.errors.length > 0 && (
            <button type="button" class="plain" onClick={write}>
              Write with errors
            </button>
          )}
          <button type="submit" class={isRemoving ? 'run writes' : 'run'}>
            {isRemoving ? 'Remove from the draft' : 'Write to the draft'}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

function Excerpts({ outline, splices }: { outline: Outline; splices: readonly Splice[] }) {
  const region = useRef<HTMLDivElement>(null);
  // The first change stays in sight, below the start of its declaration if both fit.
  useEffect(() => {
    const element = region.current as HTMLDivElement;
    // It shrinks when the consequences appear below it.
    const observer = new ResizeObserver(() => {
      const first = element.querySelector<HTMLElement>('ins, del');
      if (first) element.scrollTop = first.offsetTop - element.clientHeight / 2;
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, [JSON.stringify(splices)]);
  return (
    <div ref={region} class="sdl-excerpts" role="region" aria-label="SDL" tabIndex={0}>
      {splices.length === 0 && <p class="muted">What you change is shown here as SDL.</p>}
      {excerptsOf(outline, splices).map((pieces, at) => (
        <pre key={at}>
          {pieces.map(({ kind, text }, index) => {
            const Tag = ({ same: 'span', removed: 'del', added: 'ins' } as const)[kind];
            return <Tag key={index}>{text}</Tag>;
          })}
        </pre>
      ))}
    </div>
  );
}

function Consequences({ verdict }: { verdict: Verdict }) {
  if (verdict.changes.length + verdict.errors.length === 0 && !verdict.trouble) return null;
  return (
    <ul class="sdl-consequences" aria-label="Consequences" tabIndex={0}>
      {verdict.trouble && <li class="warn">Not checked. {verdict.trouble}</li>}
      {verdict.errors.map((error, at) => (
        <li key={at} class="bad">
          {error}
        </li>
      ))}
      {verdict.changes.map((change, at) => (
        <li key={at}>
          <CostBadge change={change} plan={verdict.changes} /> <code>{change.coordinate}</code>{' '}
          <Prose text={change.description} />
        </li>
      ))}
    </ul>
  );
}
