// One run of `race`: a fresh database, the user's setup, one order of the flows' requests, and the check.

import { NetworkError, OutcomeUnknownError, parseResult } from './errors.js';
import { type Fault, type FlowOutcome, type Held, Network, type Reply, type Settings } from './race-network.js';
import { actionsOf } from './race-request.js';
import { type TestApp, type TestOptions, testDatabase } from './test-database.js';
import { sleep } from './test-platform.js';

/** A flow that polls for another one's write would otherwise never end. */
const STEPS_MAX = 200;
const RESULT_LENGTH_MAX = 100;
const MISTAKES = /^(Range|Reference|Syntax|Type)Error$|AssertionError$/;
const INVALID_OPERATIONS = ['GRAPHQL_PARSE_FAILED', 'GRAPHQL_VALIDATION_FAILED'];
const FAULT_NOTES = {
  lost: ', but the response is lost, and the client retries',
  unknown: ', but the response is lost, and the client gives up',
  late: ', but the response is late',
  dropped: 'does not arrive, and the client gives up',
  closed: 'is not sent: the page closes',
};

/** What the setup of a race returns. */
export interface Race {
  /** Each stands for one page or program, and needs a client of its own. */
  flows: Record<string, () => unknown>;
  /** Throws if the state is wrong. It runs after the flows, and after the jobs that are due. */
  check(outcomes: Record<string, FlowOutcome>): unknown;
}

export type Setup = (app: TestApp) => Race | Promise<Race>;

/** One of the requests that are held at a point of a run. */
export interface Choice {
  /** Its word in the option `only`: the flow, and `#2` for the flow's second open request. */
  label: string;
  /** The same for as long as the request is held. */
  id: string;
  flow: string;
  text: string;
  name: string;
  isWrite: boolean;
  hasKey: boolean;
  /** Whether its flow has another open request. */
  hasSibling: boolean;
}

export interface Move {
  choice: Choice;
  fault?: Fault | undefined;
}

export interface Step extends Move {
  /** The end of its line in a report. */
  result: string;
  /** How the server has rejected the request. */
  error?: string | undefined;
  /** Whether a function or the server has thrown an exception. A broken constraint is a rejection. */
  isCrash?: boolean | undefined;
}

/** Chooses the next move. Without one, the run is given up, and is not checked. */
export type Chooser = (choices: Choice[], steps: readonly Step[]) => Move | undefined;

export interface Run {
  steps: Step[];
  network: Network;
  isChecked: boolean;
  failure?: { error: unknown };
}

/** Throws if the run proves nothing. */
export async function runOnce(setup: Setup, choose: Chooser, options: Settings & TestOptions): Promise<Run> {
  const network = new Network(options);
  const app = await testDatabase({ ...options, client: () => network.clientOptions() });
  const run: Run = { steps: [], network, isChecked: false };
  try {
    options.actions ??= actionsOf(await schemaOf(app));
    const race = await setup(app);
    checkShape(race);
    await app.runJobs();

    await network.start(race.flows);
    const hasEnded = await play(run, choose, app);
    network.end();
    if (!hasEnded) return run;

    run.isChecked = true;
    const judged = judge(run, race, options.mayFail).catch(error => {
      run.failure ??= { error };
    });
    const isClosed = run.steps.some(step => step.fault === 'closed');
    await (isClosed ? unlessStuck(judged, options.timeoutMs) : judged);
    if (network.problem) throw new Error(network.problem);
    return run;
  } finally {
    network.end();
    await app[Symbol.asyncDispose]();
  }
}

/** Returns false if the chooser has given up. */
async function play(run: Run, choose: Chooser, app: TestApp): Promise<boolean> {
  const { network, steps } = run;
  for (;;) {
    if (network.problem) throw new Error(network.problem);
    const { held } = network;
    if (held.length === 0) return true;
    if (steps.length === STEPS_MAX) {
      throw new Error(
        `The flows have sent ${STEPS_MAX} requests in one run, the last by ${steps.at(-1)?.choice.flow}. ` +
          'Give each loop that polls or retries a limit.',
      );
    }

    const choices = held.map(request => choiceOf(request, held));
    const move = choose(choices, steps);
    if (!move) return false;
    const reply = await network.release(held[choices.indexOf(move.choice)] as Held, move.fault);
    steps.push(stepOf(move, reply));

    // A job that ran beside the next request would make the order unrepeatable.
    if (!move.choice.isWrite) continue;
    await app.runJobs().catch(error => {
      run.failure ??= { error };
    });
  }
}

async function judge({ network, steps }: Run, race: Race, mayFail: readonly string[]): Promise<void> {
  const crash = steps.find(step => step.isCrash);
  if (crash) throw new Error(`${crash.choice.name} ${crash.error}`);

  const hasFault = steps.some(step => step.fault);
  for (const [flow, outcome] of network.outcomes) {
    if (outcome.status !== 'rejected') continue;
    const { reason } = outcome;
    const isOutage = reason instanceof NetworkError || reason instanceof OutcomeUnknownError;
    // A field that the rules close to a role is invalid too.
    const isInvalid = INVALID_OPERATIONS.includes(reason?.code) && !mayFail.includes(flow);
    if (isMistake(reason) || isInvalid || (isOutage && !hasFault)) throw reason;
  }

  if ((await race.check(Object.fromEntries(network.outcomes))) === false) throw new Error('`check` returned false.');
}

/** Whether an exception is a programming error or a failed expectation, which is never a normal rejection. */
function isMistake(reason: unknown): boolean {
  const error = Object(reason);
  return MISTAKES.test(error.name) || 'matcherResult' in error || ('actual' in error && 'expected' in error);
}

/** The writes of a closed page's client wait behind one that never ends. */
async function unlessStuck(judged: Promise<void>, timeoutMs: number): Promise<void> {
  const controller = new AbortController();
  const expired = sleep(timeoutMs, undefined, { signal: controller.signal }).then(() => {
    throw new Error(
      `\`check\` did not finish within ${timeoutMs} ms. The client of a closed page sends no more writes, so let ` +
        '`check` write with a new client from `app.user()`, or raise `timeoutMs`.',
    );
  });
  await Promise.race([judged, expired]).finally(() => controller.abort());
}

function checkShape(race: Race | undefined): void {
  if (typeof race?.check !== 'function') {
    throw new TypeError('The setup of race has no `check`, so nothing could fail. Return { flows, check } from it.');
  }
  const flows = Object.entries(race.flows ?? {});
  if (flows.length === 0 || flows.some(([name, flow]) => !/^[\w-]+$/.test(name) || typeof flow !== 'function')) {
    throw new TypeError('`flows` must have functions with names of one word, as in { phone: () => checkout(phone) }.');
  }
}

async function schemaOf({ admin }: TestApp): Promise<string> {
  const body = JSON.stringify({ query: '{ schema { sdl } }' });
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  const { data } = await (await admin.fetch(`${admin.url}/admin/graphql`, init)).json();
  return data.schema.sdl;
}

function choiceOf(request: Held, held: Held[]): Choice {
  const { flow, number, hasKey } = request;
  const { text, name } = request.operation;
  const isWrite = request.operation.isWrite && !request.response;
  const open = held.filter(other => other.flow === flow);
  const label = open[0] === request ? flow : `${flow}#${open.indexOf(request) + 1}`;
  return { label, id: `${flow} ${number}`, flow, text, name, isWrite, hasKey, hasSibling: open.length > 1 };
}

function stepOf(move: Move, reply: Reply | undefined): Step {
  const { choice, fault } = move;
  const note = fault ? FAULT_NOTES[fault] : '';
  if (!reply) return { ...move, result: note || 'gets its late response' };

  const { data, errors } = parseResult(reply.text) ?? {};
  let result = data === undefined ? reply.text : JSON.stringify(data);
  if (errors) result = `fails with ${errors[0].extensions.code}: ${errors[0].message}`;
  else if (choice.isWrite && data !== undefined) result = 'commits';
  const shortened = result.length > RESULT_LENGTH_MAX ? `${result.slice(0, RESULT_LENGTH_MAX)}…` : result;
  const isCrash = errors?.some(
    ({ extensions: { code, cause } }) => code === 'INTERNAL_SERVER_ERROR' || (code === 'FUNCTION_FAILED' && !cause),
  );
  return { ...move, result: shortened + note, error: errors || !reply.ok ? result : undefined, isCrash };
}
