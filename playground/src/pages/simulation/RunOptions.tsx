//! The options of a run, below the editor. The browser checks their ranges when the form is submitted.

import type { RunRequest } from '../../api/simulation';
import { draft, type Options, options } from './state';

export const FORM = 'sim-options';
const FROM_MAX = 2 ** 32 - 1;

interface Props {
  seedsMax: number;
  /** The text of the Schema page, if it differs from the applied schema. */
  schemaDraft?: string;
  onRun(request: RunRequest): void;
}

export function RunOptions({ seedsMax, schemaDraft, onRun }: Props) {
  const { seeds, from, allow, migrates } = options.value;
  const change = (changed: Partial<Options>) => {
    options.value = { ...options.value, ...changed };
  };
  const field = (name: 'seeds' | 'from' | 'allow') => ({
    value: options.value[name],
    onInput: (event: { currentTarget: HTMLInputElement }) => change({ [name]: event.currentTarget.value }),
  });
  const submit = (event: Event) => {
    event.preventDefault();
    onRun({
      workload: draft.value,
      migrate: migrates ? schemaDraft : undefined,
      seeds: Number(seeds),
      from: Number(from),
      allow: allow.split(/[\s,]+/).filter(Boolean),
    });
  };
  return (
    <form id={FORM} class="bar wraps foot sim-options" aria-label="Options of the run" onSubmit={submit}>
      <label class="check">
        Seeds <input type="number" required min={1} max={seedsMax} {...field('seeds')} />
      </label>
      <label class="check">
        First seed <input type="number" required min={0} max={FROM_MAX} {...field('from')} />
      </label>
      <label class="check sim-allow" title="Findings that you intend, separated by spaces">
        Allow <input class="grow" placeholder="lost-update:Buy" spellcheck={false} {...field('allow')} />
      </label>
      {schemaDraft && (
        <label class="check">
          <input type="checkbox" checked={migrates} onChange={() => change({ migrates: !migrates })} />
          Migrate to the draft of the Schema page
        </label>
      )}
      {/* Enter submits only a form that has such a button. */}
      <button type="submit" hidden />
    </form>
  );
}
