//! The tour of the demo: each step opens an example and runs it. It writes only when a button that shows the write is
//! pressed.

import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { loadSession } from '../../api/auth';
import { homeOf, MAIN, scoped, switchView, viewAs } from '../../api/connection';
import { isRefusal, messageOf } from '../../api/errors';
import { ask } from '../../api/http';
import { sampleOf } from '../../collection';
import { millisOf } from '../../moment';
import { href } from '../../router';
import { travelTo } from '../../state/past';
import { collections, schema } from '../../state/server';
import { keepSetting, setting } from '../../state/settings';
import { activeTab, edit, openTab, replaced, selectTab, tabs } from '../../state/tabs';
import { toast, toastFailedWrite } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { serverNow } from '../past/as-of';
import { loadSteps, PASSWORD, SALE, STEPS, type Step, USERS } from './examples';
import { forget, outcomes } from './run';
import { tourOf, wantedStep } from './tours';
import './tour.css';

interface Props {
  run(): Promise<void>;
  showSnippets(): void;
}

/** The step that is shown. It outlives the reload of "View as". */
const STEP_SLOT = scoped('tour');
const SEEN = 'tour.seen';
/** Less than the 15 minutes that every collection keeps. */
const PAST_MS_MAX = 10 * 60_000;

/** The version that "The past" reads, and when it was taken. */
let before: { version: string; at: number } | undefined;

/** The version before a sale of this page. `before` is renewed, and so may be later than every sale. */
const beforeSale = signal<string | undefined>(undefined);

async function versionBefore(): Promise<string> {
  if (!before || Date.now() - before.at > PAST_MS_MAX) {
    const now = await serverNow();
    before = { version: /^\d+$/.test(now) ? now : `${millisOf(now)}000`, at: Date.now() };
  }
  return before.version;
}

const variablesAt = (version: string | null) => `{ "version": ${JSON.stringify(version)} }`;

/** Whether the only tab has nothing that the user wrote. */
function isUntouched(): boolean {
  const text = activeTab()?.query ?? '';
  const isSample = text === '' || collections.value.some(one => sampleOf(one) === text);
  return tabs.value.length === 1 && isSample && !document.activeElement?.closest('.cm-editor');
}

async function openExample({ id, query }: Step, variables?: string): Promise<void> {
  const content = { query, variables: variables ?? (id === 'past' ? variablesAt(await versionBefore()) : '') };
  // The tour stays in one tab, until the user changes an example.
  const isFree = isUntouched() || STEPS.some(step => step.query === activeTab()?.query);
  const open = tabs.value.find(tab => tab.query === query) ?? (isFree ? activeTab() : undefined);
  if (!open) return void (await openTab(content));
  if (open.query !== query) forget(open.id);
  selectTab(open.id);
  edit(content);
  replaced.value += 1;
}

export default function Tour({ run, showSnippets }: Props) {
  const { value: steps = [] } = useLoaded(() => loadSteps(schema.value, collections.value), [schema.value]);
  const [id, setId] = useState(() => sessionStorage.getItem(STEP_SLOT));
  const latest = useRef(run);
  latest.current = run;
  const here = tourOf(collections.value);

  const leave = (next: string | null) => {
    // A browser runs only a few subscriptions at a time.
    for (const tab of tabs.value)
      if (steps.some(one => one.id !== next && one.query === tab.query) && outcomes.value.get(tab.id)?.feed)
        forget(tab.id);
    if (next) sessionStorage.setItem(STEP_SLOT, next);
    else sessionStorage.removeItem(STEP_SLOT);
    keepSetting(SEEN, 'true');
    setId(next);
  };
  const show = (step: Step, variables?: string) => {
    if (step.tour !== here) {
      sessionStorage.removeItem(STEP_SLOT);
      return location.assign(homeOf(step.tour === 'shop' ? MAIN : step.tour) + href('query', '', { tour: step.id }));
    }
    leave(step.id);
    travelTo(undefined);
    openExample(step, variables).then(
      () => void (!step.confirm && activeTab()?.query === step.query && latest.current()),
      error => toast(messageOf(error)),
    );
  };
  useEffect(() => {
    const [first] = steps;
    if (!first) return;
    const resumed = steps.find(one => one.id === id && one.query === activeTab()?.query);
    if (wantedStep.value !== undefined) show(steps.find(one => one.id === wantedStep.value) ?? first);
    else if (resumed && !resumed.confirm && !outcomes.value.has(activeTab()?.id ?? '')) void latest.current();
    else if (here === 'shop' && !setting(SEEN) && isUntouched()) show(first);
    wantedStep.value = undefined;
  }, [steps.length, wantedStep.value]);

  // A step in the other database, or as another user, loads the page again: the keys go on in the tour.
  const actions = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (here === 'todos' && document.activeElement?.matches('body, main'))
      (actions.current?.querySelector<HTMLElement>('[aria-pressed="true"]') ?? actions.current)?.focus();
  }, [id, steps.length]);

  const at = steps.findIndex(one => one.id === id);
  const [step, next] = [steps[at], steps[at + 1]];
  if (!step) return null;
  const finish = () => {
    leave(null);
    showSnippets();
  };
  return (
    <section class="tour" aria-label="Tour">
      <div class="tour-head">
        <h2>Tour</h2>
        <ol>
          {steps.map((one, index) => (
            <li key={one.id}>
              <button type="button" aria-current={one === step ? 'step' : undefined} onClick={() => show(one)}>
                <span class="tour-number">{index + 1}</span> <span class="tour-name">{one.name}</span>
              </button>
            </li>
          ))}
        </ol>
        <button type="button" class="ghost icon" aria-label="End the tour" onClick={() => leave(null)}>
          ×
        </button>
      </div>
      <div class="tour-body">
        <p aria-live="polite">{step.text}</p>
        <div ref={actions} class="tour-actions" role="group" aria-label="Actions of the step" tabIndex={-1}>
          <Actions step={step} run={run} show={variables => show(step, variables)} />
          <button type="button" class="plain tour-next" onClick={next ? () => show(next) : finish}>
            {next ? 'Next' : 'Finish'} →
          </button>
        </div>
      </div>
    </section>
  );
}

function Actions({ step, run, show }: { step: Step; run(): Promise<void>; show(variables?: string): void }) {
  if (viewAs && (step.confirm || step.writes))
    return (
      <button type="button" class="run" onClick={() => switchView(undefined)}>
        Stop viewing as {viewAs.name}: this step needs an admin
      </button>
    );
  if (step.confirm || step.writes) return <Writes step={step} run={run} />;
  if (step.id === 'live') return <Sale />;
  if (step.id === 'view') return <Views />;
  if (step.id !== 'past') return null;
  const isNow = activeTab()?.variables === variablesAt(null);
  const earlier = beforeSale.value && variablesAt(beforeSale.value);
  return (
    <>
      <Sale onSold={() => isNow && show(variablesAt(null))} />
      <button
        type="button"
        class="plain"
        disabled={!earlier}
        aria-pressed={activeTab()?.variables === earlier}
        onClick={() => show(earlier)}
      >
        Before the sale
      </button>
      <button type="button" class="plain" aria-pressed={isNow} onClick={() => show(variablesAt(null))}>
        Now
      </button>
    </>
  );
}

function Writes({ step, run }: { step: Step; run(): Promise<void> }) {
  const { id, confirm, query, writes = [] } = step;
  return (
    <>
      {confirm && (
        <button
          type="button"
          class="run"
          disabled={activeTab()?.query !== query}
          onClick={() => (id === 'users' ? addUsers(run) : run()).catch(toastFailedWrite)}
        >
          {confirm}
        </button>
      )}
      {writes[0] && <code>{writes[0].field}</code>}
      {writes.map(({ name, field, selection }) => (
        <button
          key={name}
          type="button"
          class="plain"
          onClick={() => ask(`mutation { ${field} ${selection} }`).catch(toastFailedWrite)}
        >
          {name}
        </button>
      ))}
      {step.needs === 'functions' && <a href={href('functions')}>See the code</a>}
    </>
  );
}

/** No mutation of a database's own API sets a password. */
async function addUsers(run: () => Promise<void>): Promise<void> {
  await run();
  if (!outcomes.value.get(activeTab()?.id ?? '')?.reply?.body.data) return;
  const { hashPassword, setPasswordHash } = await import('../../api/password');
  const hash = await hashPassword(PASSWORD);
  for (const email of Object.values(USERS)) await setPasswordHash(email, hash);
  toast(`Ada and Bob can sign in with “${PASSWORD}”.`);
}

function Sale({ onSold }: { onSold?(): void }) {
  const sell = async () => {
    const version = await versionBefore();
    const { updateProduct } = await ask(`mutation { ${SALE} { product { stock } } }`);
    beforeSale.value = version;
    toast(`Sold one ZZ plant: ${updateProduct.product.stock} are left.`);
    onSold?.();
  };
  return (
    <>
      <code>{SALE}</code>
      <button type="button" class="plain" onClick={() => sell().catch(toastFailedWrite)}>
        Sell one
      </button>
    </>
  );
}

function Views() {
  const view = async (email: string) => {
    await loadSession({ kind: 'user', name: email });
    switchView({ kind: 'user', name: email });
  };
  return (
    <>
      {Object.entries(USERS).map(([name, email]) => (
        <button
          key={name}
          type="button"
          class="plain"
          aria-pressed={viewAs?.name === email}
          onClick={() =>
            view(email).catch(error =>
              toast(isRefusal(error) ? 'Add Ada and Bob first, in the step before.' : messageOf(error)),
            )
          }
        >
          As {name}
        </button>
      ))}
      <button type="button" class="plain" aria-pressed={!viewAs} onClick={() => viewAs && switchView(undefined)}>
        As admin
      </button>
      <a href={href('compare', 'Todo', { left: `user:${USERS.Ada}`, right: `user:${USERS.Bob}` })}>Side by side</a>
    </>
  );
}
