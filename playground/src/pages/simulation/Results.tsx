//! The pane beside the workload: the last run, or a report, which may also be a saved file.

import { useMemo } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import type { Availability, Failure } from '../../api/simulation';
import type { Fault } from '../../editor/create';
import { newId } from '../../state/store';
import { useCommands } from '../../ui/commands';
import { saveFile } from '../../ui/download';
import { useFileDrop } from '../../ui/file-drop';
import { Prose } from '../../ui/Prose';
import { named, Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { Outcome } from './Outcome';
import { ReportFrame } from './ReportFrame';
import { draft, openReport, report, run } from './state';

const VIEWS = named('Outcome', 'Report');

interface Props {
  /** Absent until the server has answered. */
  availability?: Availability;
  view: string;
  onView(view: string): void;
  /** The report has the width of the whole page. */
  isWide: boolean;
  onWide(isWide: boolean): void;
  onFault(fault: Fault): void;
}

export function Results({ availability, view, onView, isWide, onWide, onFault }: Props) {
  const open = (file?: File) =>
    file &&
    openReport(file).then(
      () => onView('Report'),
      error => toast(messageOf(error)),
    );
  const choose = () => {
    const input = Object.assign(document.createElement('input'), { type: 'file', accept: '.html' });
    input.addEventListener('change', () => open(input.files?.[0]));
    input.click();
  };
  const showFailure = ({ seed, page }: Failure) => {
    if (page && report.value?.html !== page) report.value = { name: `${seed}.html`, html: page };
    onView('Report');
  };
  const isOver = useFileDrop(([first]) => open(first));
  useCommands('simulation', [{ name: 'Open a saved report', keywords: 'simulation html failure', act: choose }], []);
  const frame = useMemo(() => report.value && <ReportFrame key={newId()} report={report.value} />, [report.value]);

  return (
    <div class="column grow sim-results" data-over={isOver || undefined}>
      <div class="bar">
        <Tabs label="Results" tabs={VIEWS} value={view} onChange={onView} />
        <span class="grow" />
        {view === 'Report' && frame && (
          <button type="button" class="ghost sim-widen" aria-pressed={isWide} onClick={() => onWide(!isWide)}>
            Full width
          </button>
        )}
        <button type="button" class="ghost" onClick={choose}>
          Open a report
        </button>
      </div>
      {view === 'Report' ? (
        (frame ?? <NoReport />)
      ) : run.value ? (
        <Outcome run={run.value} onFault={onFault} onReport={showFailure} />
      ) : availability?.reason ? (
        <Unavailable reason={availability.reason} />
      ) : (
        <Introduction />
      )}
    </div>
  );
}

function NoReport() {
  return (
    <div class="empty">
      <h2>No report yet</h2>
      <p>
        A report shows a failed run on a time axis. Open one that <code>vivarium sim</code> has saved in{' '}
        <code>sim-failures</code>, or drop it here. It stays in this browser.
      </p>
    </div>
  );
}

function Introduction() {
  return (
    <div class="sheet sim-outcome" role="region" aria-label="Outcome" tabIndex={0}>
      <div>
        <h2>Test your application under faults</h2>
        <p class="muted">
          Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions
          and lost responses. Your records are neither read nor changed.
        </p>
      </div>
      <dl class="sim-directives">
        <dt>@setup</dt>
        <dd>A mutation that runs before the faults.</dd>
        <dt>@step(flow: "buy")</dt>
        <dd>A step of a flow. One client runs the steps in order.</dd>
        <dt>@export(as: "seen")</dt>
        <dd>Keeps a field's value for the later steps.</dd>
        <dt>@draw(min: 1, max: 3)</dt>
        <dd>Chooses a variable's value.</dd>
        <dt>@invariant(expr: "…")</dt>
        <dd>A query whose result is checked after every commit.</dd>
      </dl>
    </div>
  );
}

function Unavailable({ reason }: { reason: string }) {
  return (
    <div class="sheet sim-outcome" role="region" aria-label="Outcome" tabIndex={0}>
      <div>
        <h2>Simulations cannot be started here</h2>
        <p class="muted">
          <Prose text={reason} />
        </p>
      </div>
      <div>
        <p>Run the workload on your own machine, and open its report here:</p>
        <pre>vivarium sim run schema.graphql workload.graphql</pre>
        <button
          type="button"
          class="plain"
          disabled={!draft.value.trim()}
          onClick={() => saveFile('workload.graphql', [draft.value])}
        >
          Download the workload
        </button>
      </div>
    </div>
  );
}
