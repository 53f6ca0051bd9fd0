//! What a run has found so far: its verdict, a cell for each seed, and the errors, the story or the coverage.

import type { Coverage, Failure, Seed, Start } from '../../api/simulation';
import type { Fault } from '../../editor/create';
import { health } from '../../state/server';
import { Card } from '../../ui/Card';
import { saveFile } from '../../ui/download';
import { useLoaded } from '../../ui/useLoaded';
import { count } from '../../words';
import { loadDraft } from '../schema/declared';
import { faultOf, progressOf, type Run, summaryOf } from './run';
import { draft } from './state';

const VERDICTS = { pass: 'passed', fail: 'failed', invalid: 'invalid', unknown: 'no verdict' };

interface Props {
  run: Run;
  onFault(fault: Fault): void;
  onReport(failure: Failure): void;
}

export function Outcome({ run, onFault, onReport }: Props) {
  const { tone, title, detail } = summaryOf(run);
  const { start, failure, coverage } = run;
  const isOutdated = useIsOutdated(run);
  return (
    <div class="sheet sim-outcome" role="region" aria-label="Outcome" tabIndex={0}>
      <div role="status">
        <h2 class={tone}>{title}</h2>
        {detail && <p class="muted">{detail}</p>}
        {isOutdated && <p class="warn">The workload, the schema or its draft has changed since this run began.</p>}
        {start?.generated && <p class="muted">The workload has no steps, so generated operations run.</p>}
      </div>
      {run.errors.length > 0 && <Errors run={run} onFault={onFault} />}
      {failure && <Story failure={failure} onReport={() => onReport(failure)} />}
      {start && <Seeds run={run} start={start} />}
      {coverage && <Steps coverage={coverage} />}
    </div>
  );
}

function useIsOutdated({ request: { workload, migrate }, schemaVersion }: Run): boolean {
  const { value: isRedrafted } = useLoaded(async () => migrate && migrate !== (await loadDraft())?.sdl, [migrate]);
  return isRedrafted === true || workload !== draft.value || schemaVersion !== health.value?.schema.version;
}

function Errors({ run, onFault }: Pick<Props, 'run' | 'onFault'>) {
  return (
    <ul class="errors all card" aria-label="Errors">
      {run.errors.map((error, at) => {
        const fault = faultOf(run, error, draft.value);
        const place = [error.file, error.line, error.column].filter(Boolean).join(':');
        return (
          <li key={at}>
            {fault ? (
              <button type="button" class="link mono" onClick={() => onFault(fault)}>
                {place}
              </button>
            ) : (
              place && <span class="mono muted">{place}</span>
            )}
            <span>{error.message}</span>
          </li>
        );
      })}
    </ul>
  );
}

function Seeds({ run, start }: { run: Run; start: Start }) {
  const progress = progressOf(run, start);
  const titleOf = (number: number, seed?: Seed) =>
    `Seed ${number}: ${seed ? VERDICTS[seed.verdict] : 'not run'}${seed?.checker ? ` (${seed.checker})` : ''}`;
  return (
    <Card title="Seeds" aside={<span class="muted">{progress}</span>}>
      <div class="sim-seeds" role="img" aria-label={progress}>
        {Array.from({ length: start.seeds }, (_, at) => {
          const seed = run.seeds.get(start.from + at);
          return <span key={at} data-verdict={seed?.verdict} title={titleOf(start.from + at, seed)} />;
        })}
      </div>
    </Card>
  );
}

function Story({ failure, onReport }: { failure: Failure; onReport(): void }) {
  const { seed, story, plan, page } = failure;
  const [headline, ...steps] = story.trimEnd().split('\n');
  return (
    <Card title="Trace">
      <p class="sim-headline">{headline}</p>
      {steps.length > 0 && (
        <pre class="sim-story">
          {steps.map((step, at) => (
            <span key={at}>{`${step.replace(/^ {2}/, '')}\n`}</span>
          ))}
        </pre>
      )}
      <p class="related">
        {page && (
          <button type="button" class="run" onClick={onReport}>
            Show the report
          </button>
        )}
        <button type="button" class="plain" onClick={() => saveFile(`${seed}.toml`, [plan], 'application/toml')}>
          Download the plan
        </button>
        {page && (
          <button type="button" class="plain" onClick={() => saveFile(`${seed}.html`, [page], 'text/html')}>
            Download the report
          </button>
        )}
      </p>
      <p class="muted">
        <code>vivarium sim replay {seed}.toml</code> repeats it exactly.
      </p>
    </Card>
  );
}

function Steps({ coverage }: { coverage: Coverage }) {
  return (
    <Card title="Coverage">
      {coverage.gaps.length > 0 && (
        <ul class="errors all" aria-label="Gaps">
          {coverage.gaps.map(gap => (
            <li key={gap}>{gap}</li>
          ))}
        </ul>
      )}
      <div class="gridbox" role="region" aria-label="Steps" tabIndex={0}>
        <table class="grid">
          <thead>
            <tr>
              <th>Step</th>
              <th class="number">Succeeded</th>
              <th class="number">Rejected</th>
              <th>Most common error</th>
            </tr>
          </thead>
          <tbody>
            {coverage.steps.map(({ name, succeeded, refused, refusal }) => (
              <tr key={name}>
                <td class="mono">{name}</td>
                <td class="number">{count(succeeded)}</td>
                <td class="number">{count(refused)}</td>
                <td class="wrap muted sim-refusal">{refusal}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Card>
  );
}
