// The other tabs of this origin: the locks that they share, and the news that the stored writes have changed.

import { TIMER_MS_MAX } from './limits.js';
import { deferred } from './platform.js';

export class Tabs {
  private readonly locks = navigator.locks;
  private readonly channel: BroadcastChannel;

  constructor(name: string, onNews: () => void) {
    this.channel = new BroadcastChannel(name);
    this.channel.onmessage = onNews;
  }

  notify(): void {
    this.channel.postMessage(null);
  }

  /**
   * Returns the function that releases the lock. The lock of a closed tab is released by the browser. That of a frozen
   * tab is not, so it is taken from a tab that has kept it for `patienceMs`.
   */
  async lock(name: string, patienceMs: number): Promise<() => void> {
    const [released, release] = deferred();
    const acquire = (options: LockOptions) =>
      new Promise<void>((resolve, reject) => {
        const hold = () => {
          resolve();
          return released;
        };
        this.locks.request(name, options, hold).catch(reject);
      });

    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), Math.min(patienceMs, TIMER_MS_MAX));
    try {
      await acquire({ signal: controller.signal });
    } catch (error) {
      if (!controller.signal.aborted) throw error;
      await acquire({ steal: true });
    } finally {
      clearTimeout(timer);
    }
    return release;
  }
}
