// The bounds and delays of the client. Bundlers inline the constants of a file that imports nothing.

// Requests
export const RETRIES = 8;
export const RETRY_WINDOW_MS = 60_000;
/** Above the server's deadline of 30 seconds, and above two of its keep-alive intervals. */
export const TIMEOUT_MS = 35_000;
export const BACKOFF_MS_MIN = 100;
export const BACKOFF_MS_MAX = 5_000;
/** How long hints are ignored after a change of nodes: the leader may be the only one that can be reached. */
export const STAY_MS = 60_000;
/** `setTimeout` fires immediately for longer delays. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

// The choice of a node
export const SURVEY_INTERVAL_MS = 300_000;
/** How long a survey serves other clients. Below the interval, so that no client gets its own again. */
export const SURVEY_SHARED_MS = 240_000;
/** How many lists of nodes have their survey kept, for each `fetch`. */
export const SURVEYS_MAX = 64;
/** Of each node. The first may include a DNS lookup. */
export const PROBES = 3;
/** For all probes of a node. */
export const PROBE_MS_MAX = 3_000;
/** Nodes are equally near if their times differ by no more than this factor and these milliseconds. */
export const NEAR_FACTOR = 1.25;
export const NEAR_MS = 10;

// Ordered writes
export const WAITING_MAX = 1000;
/** The server keeps a key for at least a day. A later retry could commit a second time. */
export const KEY_LIFE_MS = 23 * 3_600_000;

// The option `offline`
export const STORE_BYTES_MAX = 50_000_000;
/** Kept free of the browser's quota: about 500 bytes for the changes of state of each waiting write. */
export const RESERVE_BYTES = 500_000;
/** Each text that is typed into a search box leaves a result. */
export const RESULTS_MAX = 1000;
/** Committed writes are kept for the results that were stored before them, and for the other tabs. */
export const COMMITTED_MAX = 100;
/** A result that changes all the time must not keep the disk busy. */
export const SAVE_INTERVAL_MS = 200;
/** A stored write needs no probe this soon after an answer of the server. */
export const ANSWER_MS_REUSED = 1_000;
/** It is not sent later than this after the answer, whose time has shown that the server keeps its key. */
export const ANSWER_MS_MAX = 60_000;
/** The attempts of a stored write that may fail while the server answers probes. They take over a minute. */
export const STRIKES_MAX = 25;
/** A tab that does not answer another within this time counts as frozen or closed. */
export const TAB_ANSWER_MS_MAX = 3_000;
/** How far a clock may go back by a correction, or between the nodes of a cluster. */
export const CLOCK_STEP_MS_MAX = 60_000;

// A socket
/** A proxy may leave an upgrade unanswered. */
export const HANDSHAKE_MS_MAX = 5_000;
/** A page often ends its last subscription just before it starts the next. */
export const LINGER_MS = 250;
/** The default of servers that do not tell their limit. */
export const OPERATIONS_MAX = 100;

// The choice of a transport
/** How long no socket is tried after the finding that none opens. */
export const BLOCKED_MS = 60_000;
/** A WebSocket cannot be paused. A subscription with so many unread messages leaves it, and resumes after them. */
export const UNREAD_MAX = 32;

// Optimistic writes
/** The server sends no result that a commit has left unchanged. After this time it is asked for one. */
export const CONFIRMATION_MS = 1_000;

// Live lists
export const PAGE_SIZE = 20;
/** A page may grow to twice its size, and the server's limit is 1,000. */
export const PAGE_SIZE_MAX = 500;

/** The server waits for an upload that is this slow, and so does an attempt. */
export const UPLOAD_BYTES_PER_MS_MIN = 16;
