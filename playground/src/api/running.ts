//! The operations that run on the serving node, and those that took it the most time.

import { admin, COSTLIEST, type OperationCost } from './admin';

export interface RunningOperation {
  id: string;
  protocol: string;
  database: string;
  caller: string;
  address: string;
  name: string;
  /** Without strings, numbers and comments. */
  text: string;
  elapsedMicros: string;
  /** It was told to stop, and has not yet. */
  cancelled: boolean;
}

export interface Activity {
  runningOperations: RunningOperation[];
  costliestOperations: OperationCost[];
}

/** With `cluster`, the running operations are those of all databases. */
export const loadActivity = (scope: { cluster: boolean }, signal: AbortSignal) =>
  admin<Activity>(
    `query ($cluster: Boolean!) { ${COSTLIEST}
      runningOperations(cluster: $cluster) { id protocol database caller address name text elapsedMicros cancelled } }`,
    scope,
    signal,
  );

/** Returns whether the operation was still running. */
export const cancelOperation = async (id: string) =>
  (await admin<{ cancelOperation: boolean }>('mutation ($id: String!) { cancelOperation(id: $id) }', { id }))
    .cancelOperation;
