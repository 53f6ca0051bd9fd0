//! The part of the map that is in sight. Moving it sets one transform and renders nothing.

import { signal } from '@preact/signals';
import type { Box, Point, Size } from './layout';

const SCALE = { min: 0.05, max: 2, fitMax: 1.15, legible: 0.75 };
const MARGIN = 40;
/** A pointer that moves less than this is a click. */
const DRAG_PIXELS_MIN = 4;
const WHEEL_PIXELS_PER_DOUBLING = 400;
const WHEEL_LINE_PIXELS = 20;

export class Viewport {
  readonly scale = signal(1);
  /** Whether the last press moved the map: its click then chooses nothing. */
  wasDragged = false;
  #offset: Point = { x: 0, y: 0 };
  #content: Size = { width: 1, height: 1 };
  /** Until the user moves it, the map stays fitted when it or its frame changes. */
  #isFitted = true;
  #frame?: HTMLElement;
  #pointers = new Map<number, Point>();

  /** Moves the first child of `frame`. Returns the function that ends this. */
  attach(frame: HTMLElement): () => void {
    this.#frame = frame;
    const observer = new ResizeObserver(() => {
      if (this.#isFitted) this.fit();
    });
    observer.observe(frame);
    const controller = new AbortController();
    const options = { signal: controller.signal, passive: false };
    frame.addEventListener('wheel', event => this.#onWheel(event), options);
    frame.addEventListener('pointerdown', event => this.#onDown(event), options);
    addEventListener('pointermove', event => this.#onMove(event), options);
    for (const kind of ['pointerup', 'pointercancel'] as const)
      addEventListener(kind, event => this.#pointers.delete(event.pointerId), options);
    return () => {
      observer.disconnect();
      controller.abort();
    };
  }

  setContent(content: Size): void {
    this.#content = content;
    if (this.#isFitted) this.fit();
  }

  fit(): void {
    const { width, height } = this.#size();
    const margin = Math.min(MARGIN, width / 32);
    const fitting = Math.min((width - 2 * margin) / this.#content.width, (height - 2 * margin) / this.#content.height);
    const scale = clamp(fitting, SCALE.min, SCALE.fitMax);
    this.#show({ x: (width - this.#content.width * scale) / 2, y: (height - this.#content.height * scale) / 2 }, scale);
    this.#isFitted = true;
  }

  pan({ x, y }: Point): void {
    this.#show({ x: this.#offset.x + x, y: this.#offset.y + y }, this.scale.peek());
  }

  /** What is at `around`, a point of the frame, stays there. */
  zoom(factor: number, around?: Point): void {
    const { width, height } = this.#size();
    const { x, y } = around ?? { x: width / 2, y: height / 2 };
    const scale = clamp(this.scale.peek() * factor, SCALE.min, SCALE.max);
    const ratio = scale / this.scale.peek();
    this.#show({ x: x - (x - this.#offset.x) * ratio, y: y - (y - this.#offset.y) * ratio }, scale);
  }

  /** Centres a box, unless all of it can be read where it is. */
  reveal(box: Box): void {
    const { width, height } = this.#size();
    const now = this.scale.peek();
    const [left, top] = [this.#offset.x + box.x * now, this.#offset.y + box.y * now];
    const isInside = left >= 0 && top >= 0 && left + box.width * now <= width && top + box.height * now <= height;
    if (width === 0 || (isInside && now >= SCALE.legible * 0.7)) return;
    const scale = Math.max(now, SCALE.legible);
    const x = width / 2 - (box.x + box.width / 2) * scale;
    this.#show({ x, y: height / 2 - (box.y + box.height / 2) * scale }, scale);
  }

  #size(): Size {
    return { width: this.#frame?.clientWidth ?? 0, height: this.#frame?.clientHeight ?? 0 };
  }

  /** An edge of the map always stays in the frame. */
  #show({ x, y }: Point, scale: number): void {
    const { width, height } = this.#size();
    this.#offset = {
      x: clamp(x, MARGIN - this.#content.width * scale, width - MARGIN),
      y: clamp(y, MARGIN - this.#content.height * scale, height - MARGIN),
    };
    this.#isFitted = false;
    this.scale.value = scale;
    const plane = this.#frame?.firstElementChild;
    if (plane instanceof HTMLElement)
      plane.style.transform = `translate(${Math.round(this.#offset.x)}px, ${Math.round(this.#offset.y)}px) scale(${scale})`;
  }

  #pointOf({ clientX, clientY }: MouseEvent): Point {
    const { left = 0, top = 0 } = this.#frame?.getBoundingClientRect() ?? {};
    return { x: clientX - left, y: clientY - top };
  }

  #onWheel(event: WheelEvent): void {
    event.preventDefault();
    const unit = event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : WHEEL_LINE_PIXELS;
    const [x, y] = [event.deltaX * unit, event.deltaY * unit];
    // A pinch on a touchpad comes as a wheel with Ctrl, in smaller steps.
    const steps = y * (event.ctrlKey ? 4 : 1);
    if (Math.abs(x) > Math.abs(y)) this.pan({ x: -x, y: -y });
    else this.zoom(2 ** clamp(-steps / WHEEL_PIXELS_PER_DOUBLING, -0.5, 0.5), this.#pointOf(event));
  }

  #onDown(event: PointerEvent): void {
    if (event.button !== 0) return;
    if (this.#pointers.size === 0) this.wasDragged = false;
    this.#pointers.set(event.pointerId, this.#pointOf(event));
  }

  #onMove(event: PointerEvent): void {
    const from = this.#pointers.get(event.pointerId);
    if (!from) return;
    const to = this.#pointOf(event);
    if (!this.wasDragged && distance(from, to) < DRAG_PIXELS_MIN) return;
    this.wasDragged = true;
    this.#pointers.set(event.pointerId, to);
    const other = [...this.#pointers].find(([id]) => id !== event.pointerId)?.[1];
    if (other) this.zoom(distance(to, other) / Math.max(1, distance(from, other)), other);
    else this.pan({ x: to.x - from.x, y: to.y - from.y });
  }
}

const clamp = (value: number, min: number, max: number) => Math.min(max, Math.max(min, value));
const distance = (a: Point, b: Point) => Math.hypot(a.x - b.x, a.y - b.y);
