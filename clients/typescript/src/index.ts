export { type Client, connect, type RequestOptions } from './client.js';
export type { Document, ResultOf, VariablesOf } from './document.js';
export { type ErrorCode, NetworkError, OutcomeUnknownError, type ResponseError, VivariumError } from './errors.js';
export type { Options } from './session.js';
export type { Message, SubscribeOptions } from './subscription.js';
