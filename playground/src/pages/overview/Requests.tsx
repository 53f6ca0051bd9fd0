//! What the serving node is asked, and how fast it answers: as figures, and over the last minutes.

import { useMemo } from 'preact/hooks';
import { type Metrics, total } from '../../api/metrics';
import { Card } from '../../ui/Card';
import { count, counted, duration } from '../../words';
import { Chart } from './Chart';
import { periodOf, type Reading } from './recorder';
import { type Counter, growthWithin, quantile, rateText, requestsOf } from './traffic';

const MINUTE_MS = 60_000;
/** A point of a chart is taken over this time: one reading has too few operations. */
const POINT_MS = 3_000;

export function Figures({ readings, metrics }: { readings: readonly Reading[]; metrics?: Metrics }) {
  const counters = readings.at(-1)?.counters;
  const [now, minute] = [POINT_MS, MINUTE_MS].map(millis => growthWithin(readings, millis));
  const isRecent = minute !== undefined && requestsOf(minute) > 0;
  const [median, tail] = [0.5, 0.99].map(share => quantile((isRecent ? minute : counters)?.latency ?? [], share));
  const of = (name: string) => (metrics ? total(metrics, name) : 0);
  return (
    <dl class="figures whole">
      <Figure
        name="Requests a second"
        value={now && rateText(requestsOf(now) / now.seconds)}
        note={counters && `${count(requestsOf(counters))} since the node started`}
      />
      <Figure
        name="Median latency"
        value={median === undefined ? undefined : duration(median)}
        note={
          tail === undefined
            ? counters && 'no requests yet'
            : `p99 ${duration(tail)}, ${isRecent ? 'last minute' : 'since the start'}`
        }
      />
      <Figure
        name="Errors, last minute"
        value={minute && count(minute.errors)}
        note={counters && `${count(counters.errors)} since the node started`}
        isBad={Boolean(minute?.errors)}
      />
      <Figure
        name="Subscriptions"
        value={metrics && count(of('live_queries') + of('live_change_streams'))}
        note={metrics && counted(of('connections') + of('sql_connections'), 'open connection')}
      />
    </dl>
  );
}

function Figure({ name, value, note, isBad }: { name: string; value?: string; note?: string; isBad?: boolean }) {
  return (
    <div class="card">
      <dt>{name}</dt>
      <dd>
        <b class={isBad ? 'bad' : undefined}>{value ?? '–'}</b>
        <span class="muted">{note}</span>
      </dd>
    </div>
  );
}

export function Charts({ readings }: { readings: readonly Reading[] }) {
  const { times, points } = useMemo(
    () => ({
      times: readings.map(reading => reading.time),
      points: readings.map((_, at) => growthWithin(readings, POINT_MS, at)),
    }),
    [readings],
  );
  const rates = (counter: Counter) => points.map(point => (point ? point[counter] / point.seconds : null));
  const latencies = (share: number) => points.map(point => (point && quantile(point.latency, share)) ?? null);
  const axis = { times, period: periodOf(readings) };
  return (
    <div class="cards whole">
      <Card title="Requests" id="overview-requests" aside={<span class="muted">a second, all databases</span>}>
        <Chart
          {...axis}
          label="Requests a second over the last minutes"
          format={rateText}
          lines={[
            { name: 'reads', colour: 'selected', values: rates('queries') },
            { name: 'writes', colour: 'changed', values: rates('mutations') },
            { name: 'SQL', colour: 'past', values: rates('statements') },
            { name: 'errors', colour: 'bad', isDashed: true, values: rates('errors') },
          ]}
        />
      </Card>
      <Card title="Latency" aside={<span class="muted">in the server, estimated from a histogram</span>}>
        <Chart
          {...axis}
          label="Latency over the last minutes"
          format={duration}
          lines={[
            { name: 'median', colour: 'selected', values: latencies(0.5) },
            { name: 'p99', colour: 'warn', isDashed: true, values: latencies(0.99) },
          ]}
        />
      </Card>
    </div>
  );
}
