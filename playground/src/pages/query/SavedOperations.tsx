//! The saved operations, and the examples of the demo. Opening one never replaces what stands in a tab.

import { useState } from 'preact/hooks';
import { forget, type Saved, save, saved } from '../../state/saved';
import { collections, schema } from '../../state/server';
import { activeTab, type Content } from '../../state/tabs';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { loadSteps } from './examples';
import { matches, previewOf } from './shelf';
import { wantedStep } from './tours';
import './shelf.css';

export default function SavedOperations({ onOpen }: { onOpen(content: Content): void }) {
  const [search, setSearch] = useState('');
  const { value: steps = [] } = useLoaded(() => loadSteps(schema.value, collections.value), [schema.value]);
  const own = saved.value.filter(one => matches(search, [one.name, one.query, one.variables]));
  const examples = steps.filter(step => matches(search, [step.name, step.query]));
  const drop = (entry: Saved) => {
    void forget(entry.id);
    toast(`Deleted "${entry.name}".`, { name: 'Undo', act: () => void save(entry, entry.id) });
  };
  return (
    <>
      <div class="bar small">
        <input
          class="grow"
          type="search"
          aria-label="Search saved operations"
          placeholder="Search saved operations"
          value={search}
          onInput={event => setSearch(event.currentTarget.value)}
        />
      </div>
      <div class="grow scroll" role="region" aria-label="Saved operations" tabIndex={0}>
        <ul class="entries shelf">
          {own.map(entry => (
            <li key={entry.id} aria-current={activeTab()?.saved === entry.id ? 'true' : undefined}>
              <button type="button" class="open" onClick={() => onOpen({ ...entry, saved: entry.id })}>
                <b class="ellipsis">{entry.name}</b>
                <code class="ellipsis">{previewOf(entry.query)}</code>
                <small>
                  <Time short of={entry.at} />
                </small>
              </button>
              <button type="button" class="ghost icon" aria-label={`Delete ${entry.name}`} onClick={() => drop(entry)}>
                ×
              </button>
            </li>
          ))}
        </ul>
        {own.length === 0 && (
          <p class="pad muted">
            {saved.value.length > 0
              ? 'None of yours matches.'
              : 'What you save appears here. It stays in this browser.'}
          </p>
        )}
        {examples.length > 0 && (
          <>
            <h2 class="shelf-title">Examples</h2>
            <ul class="entries shelf" aria-label="Examples">
              {examples.map(step => (
                <li key={step.id}>
                  <button
                    type="button"
                    class="open"
                    onClick={() => {
                      wantedStep.value = step.id;
                    }}
                  >
                    <b class="ellipsis">{step.name}</b>
                    <code class="ellipsis">{previewOf(step.query)}</code>
                  </button>
                </li>
              ))}
            </ul>
          </>
        )}
      </div>
    </>
  );
}
