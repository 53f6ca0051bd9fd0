//! One subscription and what it has delivered: a bounded log for a change stream, the latest result for a live query.

import { batch, signal } from '@preact/signals';
import { type GraphQLFault, messageOf } from '../../api/errors';
import type { Body, Operation } from '../../api/http';
import { subscribe } from '../../api/subscribe';
import { schema } from '../../state/server';
import type { Row } from '../../ui/Grid';
import { type List, listsOf } from '../query/lists';
import { rootFieldOf } from '../query/operation';
import { type FieldsAt, selectedBy } from '../query/selected';

export const LOG_ENTRIES_MAX = 1_000;
const LOG_CHARS_MAX = 20_000_000;

export interface LogEntry {
  sequence: number;
  change: Row;
  json: string;
}

export interface LiveRow {
  /** Made of the row's content: a row that only moves keeps its key, and a changed row gets a new one. */
  key: string;
  values: Row;
  /** When this content arrived; absent for the first result. */
  changedAt?: number;
}

export class Feed {
  readonly status = signal<'connecting' | 'connected' | 'reconnecting' | 'stopped' | 'failed'>('stopped');
  readonly faults = signal<GraphQLFault[]>([]);
  readonly latest = signal<Body | undefined>(undefined);
  /** Newest first. Undefined unless the subscription is a change stream. */
  readonly log = signal<LogEntry[] | undefined>(undefined);
  readonly rows = signal<LiveRow[]>([]);
  /** Changes of a stream, or results of a live query. */
  readonly received = signal(0);
  readonly resumedAfter = signal<string | undefined>(undefined);
  /** The tables of the latest result. `rows` are those of the first. */
  lists: List[] = [];
  readonly #rootField: string;
  #controller: AbortController | undefined;

  constructor(readonly operation: Operation) {
    this.#rootField = rootFieldOf(operation.query, operation.operationName) ?? '';
  }

  get fieldsAt(): FieldsAt {
    return selectedBy(schema.peek(), this.operation);
  }

  get isActive(): boolean {
    return this.status.value !== 'stopped' && this.status.value !== 'failed';
  }

  get version(): string | undefined {
    return this.latest.value?.extensions?.version;
  }

  /** Starts, or resumes after the last message. Resolves when the subscription has ended. */
  async start(): Promise<void> {
    this.#controller?.abort();
    this.#controller = new AbortController();
    const { signal } = this.#controller;
    this.status.value = 'connecting';
    const subscriber = {
      resumeAfter: () => this.log.value && this.version,
      onMessage: (body: Body) => batch(() => this.#receive(body)),
      onInterrupted: (message: string) => {
        this.status.value = 'reconnecting';
        this.faults.value = [{ message }];
      },
    };
    const faults = await subscribe(this.operation, subscriber, signal).catch(error => [{ message: messageOf(error) }]);
    if (signal.aborted) return;
    this.faults.value = faults;
    this.status.value = faults.length > 0 ? 'failed' : 'stopped';
  }

  stop(): void {
    this.#controller?.abort();
    if (this.isActive) this.status.value = 'stopped';
  }

  clear(): void {
    this.log.value = [];
    this.received.value = 0;
  }

  #receive(body: Body): void {
    if (this.status.value !== 'connected' && this.log.value) this.resumedAfter.value = this.version;
    const [root] = Object.values(body.data ?? {});
    // A collection named PriceChange also has a field `priceChanges`, but that is a connection, not a list.
    if (Array.isArray(root) && this.#rootField.endsWith('Changes')) this.#append(root);
    else if (!this.log.value) this.#replace(listsOf(body.data, this.fieldsAt));
    // A stream's empty heartbeat must not hide the errors of the message before it.
    const isHeartbeat = this.status.value === 'connected' && this.log.value && Array.isArray(root) && root.length === 0;
    if (!isHeartbeat) this.faults.value = body.errors ?? [];
    this.status.value = 'connected';
    this.latest.value = body;
  }

  #append(changes: Row[]): void {
    this.received.value += changes.length;
    const added = changes
      .slice(-LOG_ENTRIES_MAX)
      .reverse()
      .map((change, index) => ({ sequence: this.received.value - index, change, json: JSON.stringify(change) }));
    let chars = 0;
    this.log.value = [...added, ...(this.log.value ?? [])].slice(0, LOG_ENTRIES_MAX).filter((entry, index) => {
      chars += entry.json.length;
      return index === 0 || chars <= LOG_CHARS_MAX;
    });
  }

  #replace(lists: List[]): void {
    this.lists = lists;
    const known = new Map(this.rows.value.map(row => [row.key, row]));
    const copies = new Map<string, number>();
    const changedAt = this.latest.value && Date.now();
    this.received.value += 1;
    this.rows.value = (lists[0]?.rows ?? []).map(values => {
      const json = JSON.stringify(values);
      copies.set(json, (copies.get(json) ?? 0) + 1);
      const key = `${copies.get(json)} ${json}`;
      return known.get(key) ?? { key, values, changedAt };
    });
  }
}
