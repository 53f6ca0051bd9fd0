//! Running an operation: one at a time, cancellable, recorded. What came of it belongs to its tab.

import { signal } from '@preact/signals';
import { type GraphQLFault, isCancelled, isUnanswered, messageOf, messageOfWrite } from '../../api/errors';
import { type execute, mayBeWritten, type Operation, type PlanNode, type Reply } from '../../api/http';
import { record } from '../../state/history';
import { asOf, READ_ONLY } from '../../state/past';
import { health } from '../../state/server';
import { newId } from '../../state/store';
import { activeTab, headersOf, type Tab, titleOf } from '../../state/tabs';
import { Feed } from '../live/feed';
import { executeAsOf, serverState } from '../past/as-of';
import { parseHeaders } from './headers';
import { isolate, type Meant, meaningOf, operationAt, rootFieldOf } from './operation';

export interface Plan {
  /** The `subjectOf` that it was made for. */
  subject: string;
  nodes?: PlanNode | PlanNode[];
  measured: boolean;
  faults?: GraphQLFault[];
}

export interface Outcome {
  reply?: Reply;
  /** Why there is no answer. */
  problem?: string;
  /** The problem is a mutation that was cancelled or got no response, and may have run. */
  isInDoubt?: boolean;
  /** Says that the reply is that of an earlier run, which the server has stored under its idempotency key. */
  replay?: string;
  plan?: Plan;
  /** A subscription, which keeps running while other tabs are used. */
  feed?: Feed;
  /** The moment that time travel was set to. */
  moment?: string;
}

/** By tab. Answers are large, so only those of open tabs are kept, in memory. */
export const outcomes = signal<ReadonlyMap<string, Outcome>>(new Map());
export const running = signal<AbortController | undefined>(undefined);

/** All that a plan depends on, besides the records. */
const subjectOf = ({ id, query, variables }: Tab, { name }: Meant): string =>
  JSON.stringify([query, name, variables, headersOf(id), asOf.value, health.value?.schema.version]);

/** What came of a tab's last run. It has a plan only while the tab holds the operation that the plan is of. */
export function outcomeOf(tab: Tab, meant: Meant): Outcome | undefined {
  const outcome = outcomes.value.get(tab.id);
  return outcome?.plan && outcome.plan.subject !== subjectOf(tab, meant) ? { ...outcome, plan: undefined } : outcome;
}

export function keep(tab: string, outcome: Outcome): void {
  outcomes.value.get(tab)?.feed?.stop();
  outcomes.value = new Map(outcomes.value).set(tab, outcome);
}

export function forget(tab: string): void {
  outcomes.value.get(tab)?.feed?.stop();
  const left = new Map(outcomes.value);
  left.delete(tab);
  outcomes.value = left;
}

export function cancel(): void {
  running.value?.abort();
  outcomes.value.get(activeTab()?.id ?? '')?.feed?.stop();
}

export const operationOf = ({ query, variables }: Tab, { name }: Meant): Operation => ({
  query,
  variables,
  operationName: name,
});

/** What is wrong before anything is sent. */
function obstacle(tab: Tab, meant: Meant): string | undefined {
  if (tab.query.trim() === '') return 'There is no operation to run. Write one, or press Ctrl-Space for suggestions.';
  if (asOf.value && meant.kind === 'mutation') return READ_ONLY;
  if (asOf.value && meant.kind === 'subscription')
    return 'A subscription follows the present. Choose "Back to now" first.';
  const headers = parseHeaders(headersOf(tab.id));
  if (headers.fault) return headers.fault;
  if (tab.variables.trim() === '') return undefined;
  try {
    const variables = JSON.parse(tab.variables);
    if (variables === null || typeof variables !== 'object' || Array.isArray(variables))
      throw new Error('expected an object');
  } catch (error) {
    return `The variables are not valid JSON: ${messageOf(error)}.`;
  }
  return undefined;
}

/** The idempotency key of an unanswered mutation does not outlive its tab, a reload or another mutation. */
const IN_DOUBT = 'Cancelled. The mutation may have run already. Check the data before you run it again.';

/** Work that writes has a `doubt`, which replaces the tab's outcome as soon as anything cancels it. */
async function alone(
  tab: Tab,
  doubt: string | undefined,
  work: (signal: AbortSignal) => Promise<Outcome>,
): Promise<void> {
  cancel();
  const controller = new AbortController();
  running.value = controller;
  const before = outcomes.value.get(tab.id);
  if (doubt) controller.signal.onabort = () => keep(tab.id, { problem: doubt, isInDoubt: true });
  try {
    keep(tab.id, await work(controller.signal));
  } catch (error) {
    if (running.value !== controller) return;
    if (doubt && isUnanswered(error)) keep(tab.id, { problem: messageOfWrite(error), isInDoubt: true });
    else if (!isCancelled(error)) keep(tab.id, { problem: messageOf(error) });
    else if (!doubt && !before?.isInDoubt) keep(tab.id, { ...before, feed: undefined, problem: 'Cancelled.' });
  } finally {
    if (running.value === controller) running.value = undefined;
  }
}

type Options = NonNullable<Parameters<typeof execute>[1]>;

interface Attempt {
  /** The `meaningOf` the mutation. */
  meaning: string;
  /** Absent if it was measured: with a key, the server returns no plan. */
  key?: string;
  /** The server recognises a retry only by its exact text. */
  sent: Operation;
}

/** Mutations that are not answered, by tab. Run again in any layout, those with a key are sent as before, and happen once. */
const unanswered = new Map<string, Attempt>();

function earlierAttempt(tab: Tab, meant: Meant): Attempt | undefined {
  const attempt = unanswered.get(tab.id);
  return attempt?.meaning === meaningOf(operationOf(tab, meant)) ? attempt : undefined;
}

const hasOwnKey = (tab: Tab): boolean =>
  tab.query.includes('@idempotent') || 'idempotency-key' in parseHeaders(headersOf(tab.id)).headers;

const MEASURING_REPEATS =
  'Not measured: this mutation may have run already, and measuring could repeat it. Choose "Run mutation" first, which writes it only once.';
const MEASURED_BEFORE =
  'Not run: this mutation may have run already, when it was measured. Check the data. The next run sends the mutation anyway.';

/** Fails if a run could repeat an unanswered mutation. If that has no key, nothing can settle it, so this fails only once. */
function preventRepeat(tab: Tab, meant: Meant, { explain }: Options): void {
  const earlier = earlierAttempt(tab, meant);
  if (earlier?.key && explain) throw new Error(MEASURING_REPEATS);
  if (!earlier || earlier.key) return;
  unanswered.delete(tab.id);
  throw new Error(MEASURED_BEFORE);
}

const REPLAYED_RETRY =
  'This is the response to the earlier attempt, which had succeeded. This run wrote nothing; the next one will.';
const REPLAYED_KEY = 'This is the response to an earlier run with the same idempotency key. This run wrote nothing.';

/** What to say if the server replays its response. Undefined if the run gets a new key. */
function replayOf(tab: Tab, meant: Meant): string | undefined {
  if (meant.kind !== 'mutation') return undefined;
  if (hasOwnKey(tab)) return REPLAYED_KEY;
  return earlierAttempt(tab, meant) ? REPLAYED_RETRY : undefined;
}

/** Sends an operation. A mutation whose commit is no newer than the state before it has written nothing itself. */
async function sendOrReplay(tab: Tab, meant: Meant, options: Options): Promise<{ reply: Reply; replay?: string }> {
  preventRepeat(tab, meant, options);
  const replay = replayOf(tab, meant);
  // If this fails, the mutation reports why.
  const before = replay ? await serverState().catch(() => undefined) : undefined;
  const reply = await send(tab, meant, options);
  if (!before || !reply.version || reply.body.errors || reply.body.extensions?.preview) return { reply };
  return BigInt(reply.version) <= BigInt(before.version) ? { reply, replay } : { reply };
}

/** Runs the operation under the cursor. */
export async function run(cursor: number): Promise<void> {
  const tab = activeTab();
  if (!tab) return;
  const meant = operationAt(tab.query, cursor);
  const problem = obstacle(tab, meant);
  if (problem) return keep(tab.id, { problem });
  if (meant.kind === 'subscription') return startFeed(tab, meant);
  const moment = asOf.value;
  await alone(tab, meant.kind === 'mutation' ? IN_DOUBT : undefined, async signal => {
    const { reply, replay } = await sendOrReplay(tab, meant, { signal });
    if (tab.isSecret) return { reply, replay, moment };
    const fault = reply.body.errors?.[0];
    const query = isolate(tab.query, { cursor });
    await record({
      name: meant.name ?? rootFieldOf(query) ?? titleOf(query),
      query,
      variables: tab.variables,
      millis: reply.millis,
      ok: fault === undefined,
      fault: fault?.extensions?.code ?? fault?.message,
    });
    return { reply, replay, moment };
  });
}

function startFeed({ id, query, variables }: Tab, meant: Meant): void {
  cancel();
  // The cancelled request must not replace this outcome.
  running.value = undefined;
  const feed = new Feed({ query, operationName: meant.name, variables, headers: parseHeaders(headersOf(id)).headers });
  keep(id, { feed });
  void feed.start();
}

/** Runs a query again if its result belongs to another moment than the one that the page shows. */
export function followMoment(cursor: number): void {
  const tab = activeTab();
  const outcome = tab && outcomes.value.get(tab.id);
  if (!tab || !outcome?.reply || outcome.problem || running.value || outcome.moment === asOf.value) return;
  if (operationAt(tab.query, cursor).kind === 'query') void run(cursor);
}

async function send(tab: Tab, meant: Meant, options: Options): Promise<Reply> {
  const operation = operationOf(tab, meant);
  const { headers } = parseHeaders(headersOf(tab.id));
  const moment = asOf.value;
  if (meant.kind !== 'mutation' || options.explain === 'plan')
    return executeAsOf({ ...operation, headers }, moment, options);

  const write = async (wanted: Operation) => {
    const earlier = earlierAttempt(tab, meant);
    const newKey = options.explain && !hasOwnKey(tab) ? undefined : newId();
    const attempt = earlier ?? { meaning: meaningOf(operation), key: newKey, sent: wanted };
    unanswered.set(tab.id, attempt);

    const { key, sent } = attempt;
    const keyed = key ? { 'idempotency-key': key, ...headers } : headers;
    const reply = await executeAsOf({ ...sent, headers: keyed }, moment, options);
    if (!mayBeWritten(reply.body, { isRetry: earlier !== undefined })) unanswered.delete(tab.id);
    // Places in another text would mark the wrong lines of the editor.
    if (sent.query !== tab.query) for (const fault of reply.body.errors ?? []) fault.locations = undefined;
    return reply;
  };
  if (!tab.shownIds && !tab.query.includes('@idempotent')) return write(operation);

  const { sendShown } = await import('../data/shown-mutation');
  return sendShown(operation, tab.shownIds ?? [], write);
}

/** Asks for the plan of the operation under the cursor: estimated, or measured by running it. */
export async function explain(cursor: number, measured: boolean): Promise<void> {
  const tab = activeTab();
  if (!tab) return;
  const meant = operationAt(tab.query, cursor);
  const problem = obstacle(tab, meant);
  if (problem) return keep(tab.id, { problem });
  if (meant.kind === 'subscription')
    return keep(tab.id, { problem: 'To see the plan of a live query, run it as a query.' });
  const subject = subjectOf(tab, meant);
  const moment = asOf.value;
  await alone(tab, measured && meant.kind === 'mutation' ? IN_DOUBT : undefined, async signal => {
    const before = outcomes.value.get(tab.id);
    const { reply, replay } = measured
      ? await sendOrReplay(tab, meant, { signal, explain: 'analyze' })
      : { reply: await send(tab, meant, { signal, explain: 'plan' }) };
    const plan = { subject, nodes: reply.body.extensions?.plan, measured, faults: reply.body.errors };
    // An estimate runs nothing, so what was answered before still stands, and so does a doubt.
    if (!measured && before?.isInDoubt) return { ...before, plan };
    if (measured || plan.faults) return { reply, replay, moment, plan };
    return { reply: before?.reply, replay: before?.replay, moment: before?.moment, plan };
  });
}
