// @ts-check
// `EventTarget` and `AbortController`, with their events and signals. A target has no parent, so nothing bubbles.
import { DOMException, tag } from "./index.js";

/** @typedef {((event: Event) => void) | { handleEvent(event: Event): void }} Callback */
/** @typedef {{ type: string, callback: Callback, capture: boolean, once: boolean }} Listener */
/** @typedef {{ bubbles?: unknown, cancelable?: unknown, composed?: unknown, detail?: unknown }} EventOptions */

/** The events that no further listener gets. @type {WeakSet<Event>} */
const stopped = new WeakSet();
/** What only this file passes to the constructor of a signal. */
const INTERNAL = Symbol();
/** @type {(signal: AbortSignal, reason: unknown) => void} */
let abort;

export class Event {
  /** @type {EventTarget | null} */
  target = null;
  /** @type {EventTarget | null} */
  currentTarget = null;
  eventPhase = 0;
  defaultPrevented = false;
  cancelBubble = false;
  isTrusted = false;
  /** Time stands still during a call. */
  timeStamp = 0;

  /** @param {unknown} type @param {EventOptions | null} [options] */
  constructor(type, options) {
    if (!arguments.length) throw new TypeError("an event needs a type");
    this.type = `${type}`;
    this.bubbles = Boolean(options?.bubbles);
    this.cancelable = Boolean(options?.cancelable);
    this.composed = Boolean(options?.composed);
  }

  composedPath() {
    return this.currentTarget ? [this.currentTarget] : [];
  }

  preventDefault() {
    this.defaultPrevented = this.cancelable;
  }

  stopPropagation() {
    this.cancelBubble = true;
  }

  stopImmediatePropagation() {
    this.cancelBubble = true;
    stopped.add(this);
  }
}

export class CustomEvent extends Event {
  /** @param {unknown} type @param {EventOptions | null} [options] */
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

export class EventTarget {
  /** @type {Set<Listener>} */
  #listeners = new Set();

  /** @param {unknown} type @param {Callback | null} callback @param {any} [options] */
  addEventListener(type, callback, options) {
    if (!callback || options?.signal?.aborted || this.#find(type, callback, options)) return;
    const listener = { type: `${type}`, callback, capture: captures(options), once: Boolean(options?.once) };
    this.#listeners.add(listener);
    options?.signal?.addEventListener("abort", () => this.#listeners.delete(listener));
  }

  /** @param {unknown} type @param {Callback | null} callback @param {unknown} [options] */
  removeEventListener(type, callback, options) {
    const listener = this.#find(type, callback, options);
    if (listener) this.#listeners.delete(listener);
  }

  /** @param {Event} event */
  dispatchEvent(event) {
    if (!(event instanceof Event)) throw new TypeError("dispatchEvent takes an Event");
    if (event.currentTarget) throw new DOMException("the event is being dispatched already", "InvalidStateError");
    Object.assign(event, { target: this, currentTarget: this, eventPhase: 2 });
    for (const listener of [...this.#listeners]) {
      if (listener.type !== event.type || !this.#listeners.has(listener) || stopped.has(event)) continue;
      if (listener.once) this.#listeners.delete(listener);
      try {
        if (typeof listener.callback === "function") listener.callback.call(this, event);
        else listener.callback.handleEvent(event);
      } catch (error) {
        // The other listeners still run, and then the call fails.
        Promise.reject(error);
      }
    }
    stopped.delete(event);
    Object.assign(event, { currentTarget: null, eventPhase: 0, cancelBubble: false });
    return !event.defaultPrevented;
  }

  /** @param {unknown} type @param {Callback | null} callback @param {unknown} options */
  #find(type, callback, options) {
    return [...this.#listeners].find((each) => each.type === `${type}` && each.callback === callback && each.capture === captures(options));
  }
}

export class AbortSignal extends EventTarget {
  /** @type {unknown} */
  #reason;
  /** @type {((event: Event) => void) | null} */
  onabort = null;

  static {
    abort = (signal, reason = new DOMException("This operation was aborted", "AbortError")) => {
      if (signal.aborted) return;
      signal.#reason = reason;
      signal.dispatchEvent(new Event("abort"));
    };
  }

  /** @param {unknown} key */
  constructor(key) {
    if (key !== INTERNAL) throw new TypeError("a signal comes from an AbortController");
    super();
    this.addEventListener("abort", (event) => this.onabort?.(event));
  }

  /** @param {unknown} [reason] */
  static abort(reason) {
    const signal = new AbortSignal(INTERNAL);
    abort(signal, reason);
    return signal;
  }

  /** @param {Iterable<AbortSignal>} signals */
  static any(signals) {
    const signal = new AbortSignal(INTERNAL);
    for (const each of signals) {
      if (each.aborted) abort(signal, each.reason);
      else each.addEventListener("abort", () => abort(signal, each.reason));
    }
    return signal;
  }

  static timeout() {
    throw new DOMException("functions have no timers; give the destination a timeout", "NotSupportedError");
  }

  get aborted() {
    return this.#reason !== undefined;
  }

  get reason() {
    return this.#reason;
  }

  throwIfAborted() {
    if (this.aborted) throw this.#reason;
  }
}

export class AbortController {
  #signal = new AbortSignal(INTERNAL);

  get signal() {
    return this.#signal;
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    abort(this.#signal, reason);
  }
}

tag({ AbortController, AbortSignal, CustomEvent, Event, EventTarget });

/** @param {any} options */
function captures(options) {
  return Boolean(Object(options) === options ? options.capture : options);
}
