//! The pulse of a cluster: a counter of writes, and a timeline of who led and who was down.

import { useState } from 'preact/hooks';
import type { Leadership } from '../../api/cluster';
import { database } from '../../api/connection';
import { clockText } from '../../moment';
import { isAdmin } from '../../state/session';
import { Card } from '../../ui/Card';
import { FormDialog } from '../../ui/FormDialog';
import { Time } from '../../ui/Time';
import { count, duration } from '../../words';
import { pageOn } from '../cluster/node-page';
import { periodOf, type Reading, useRecording } from './recorder';
import { eventsOf, lanesOf, STATES } from './timeline';
import { growth, growthWithin, rateText } from './traffic';
import { BUCKET, type Tally, useTestWrites } from './useTestWrites';
import './pulse.css';

const RATE_MS = 3_000;

export function Pulse() {
  const { readings } = useRecording();
  const { tally, isRunning, setRunning } = useTestWrites();
  const [isAsking, setAsking] = useState(false);
  const last = readings.findLast(reading => reading.cluster);
  if (!last?.cluster) return null;
  const recent = growthWithin(readings, RATE_MS);
  const hasPeers = last.cluster.members.length > 1;
  const toggle = (isRunning || (isAdmin.value && hasPeers)) && (
    <button type="button" class="plain" onClick={() => (isRunning ? setRunning(false) : setAsking(true))}>
      {isRunning ? 'Stop test writes' : 'Start test writes'}
    </button>
  );
  return (
    <Card title="Writes and elections" aside={toggle} whole>
      <div class="pulse">
        <div class="pulse-counter">
          <b>{count(last.counters?.committed)}</b>
          <span class="muted">
            log entries committed{recent && `, ${rateText(recent.committed / recent.seconds)} a second`}
          </span>
          {tally && <TestWrites {...tally} />}
        </div>
        <Timeline readings={readings} self={last.cluster.node} />
        <div class="pulse-events" role="log" aria-label="Events" tabIndex={0}>
          {eventsOf(readings)
            .reverse()
            .map(({ time, tone, text }) => (
              <p key={`${time} ${text}`} data-tone={tone}>
                {time ? <Time short of={time} /> : <span>earlier</span>} <span>{text}</span>
              </p>
            ))}
        </div>
      </div>
      {hasPeers && last.cluster.leader === last.cluster.node && <OnLeader {...last.cluster} />}
      {isAsking && (
        <FormDialog
          title="Start test writes?"
          action="Start"
          onSubmit={() => setRunning(true)}
          onClose={() => setAsking(false)}
        >
          <p>
            This page increments a new key in the bucket <code>{BUCKET}</code> of <b>{database}</b>, up to ten times a
            second. The key expires after an hour. No record is touched.
          </p>
          <p class="muted">The writes stop when you stop them or leave this page, and after ten minutes.</p>
        </FormDialog>
      )}
    </Card>
  );
}

function OnLeader({ node, members }: Leadership) {
  const own = members.find(one => one.node === node);
  const other = members.find(one => one !== own && one.reachable);
  const url = other && pageOn(other.address, own?.address, location.href);
  return (
    <p class="muted">
      The leader serves this page. To watch the election after it fails, first open{' '}
      {url ? <a href={url}>this page on node {other.node}</a> : 'this page on another node'}.
    </p>
  );
}

function TestWrites({ acknowledged, failed, lost, longestMillis, refusal }: Tally) {
  return (
    <>
      <dl class="facts" aria-label="Test writes">
        <dt>Acknowledged</dt>
        <dd>{count(acknowledged)}</dd>
        <dt>Lost</dt>
        <dd class={lost > 0 ? 'bad' : 'ok'}>{count(lost)}</dd>
        <dt>Failed attempts</dt>
        <dd>{count(failed)}</dd>
        <dt>Longest wait</dt>
        <dd>{duration(longestMillis)}</dd>
      </dl>
      {refusal && (
        <span class="bad" role="alert">
          {refusal}
        </span>
      )}
    </>
  );
}

function Timeline({ readings, self }: { readings: readonly Reading[]; self: string }) {
  const [start, end] = periodOf(readings);
  const percent = (millis: number) => (100 * millis) / (end - start);
  const steps = readings.flatMap((reading, at) => {
    const grown = growth(readings[at - 1], reading);
    return grown?.committed
      ? [{ to: reading.time, millis: grown.seconds * 1_000, rate: grown.committed / grown.seconds }]
      : [];
  });
  const most = Math.max(2, ...steps.map(step => step.rate));
  const bars = steps.map(
    ({ to, millis, rate }) => `M${percent(to - start)} 1V${1 - rate / most}h${-percent(millis)}V1z`,
  );
  return (
    <div class="timeline">
      <span>writes</span>
      <svg viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
        <path d={bars.join('')} />
      </svg>
      {lanesOf(readings).map(([node, segments]) => [
        <span key={`name ${node}`}>
          node {node} {node === self && <span class="muted">(this)</span>}
        </span>,
        <div
          key={node}
          class="lane"
          role="img"
          aria-label={`Roles of node ${node}: ${segments.map(({ state }) => STATES[state]).join(', then ')}`}
        >
          {segments.map(({ state, term, from, to }) => (
            <span
              key={`${from} ${state}`}
              data-state={state}
              style={{ left: `${percent(from - start)}%`, width: `${percent(to - from)}%` }}
              title={`${STATES[state]}, ${clockText(from)} to ${clockText(to)}`}
            >
              {term && percent(to - from) > 18 && `term ${term}`}
            </span>
          ))}
        </div>,
      ])}
      <div class="timeline-axis muted">
        <Time short of={start} />
        <Time short of={end} />
      </div>
      <ul class="timeline-legend" aria-hidden="true">
        {Object.entries(STATES).map(([state, name]) => (
          <li key={state}>
            <span data-state={state} /> {name}
          </li>
        ))}
      </ul>
    </div>
  );
}
