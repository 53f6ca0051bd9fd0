//! Previews: the server runs a mutation without committing it, and lists what it would write.

import type { GraphQLFault } from './errors';
import { execute, type Operation, type Reply } from './http';

/** References are `{ id }`. */
type State = ({ id: string } & Record<string, unknown>) | null;

export interface PreviewedChange {
  collection: string;
  id: string;
  kind: 'CREATED' | 'UPDATED' | 'DELETED';
  /** Null where the record is absent or hidden. */
  before: State;
  after: State;
  links: Record<string, { added: string[]; removed: string[] }>;
  /** The fields whose values only the commit decides. */
  provisional: string[];
  byTrigger: boolean;
}

export interface Preview {
  token: string;
  changes: PreviewedChange[];
  omitted: { collection: string; kind: PreviewedChange['kind']; count: number }[];
  jobs: { kind: 'CALL' | 'DELIVERY'; name: string }[];
  writesBuckets: boolean;
}

/** No preview has this token. A mutation with it writes nothing: it is refused, or answered as it was under its key. */
export const NO_PREVIEW = 'none';

/** Previews a mutation that a page has generated: its first brace begins the root fields. */
export const executePreview = (operation: Operation, signal?: AbortSignal): Promise<Reply> =>
  execute({ ...operation, query: operation.query.replace('{', '@preview {') }, { signal });

/** Whether a mutation was refused because it would write something else than its preview showed. */
export const isStalePreview = (fault?: GraphQLFault): boolean =>
  (fault?.extensions as { inputPath?: string[] } | undefined)?.inputPath?.[0] === 'ifPreview';
