// The other tabs of this origin: the locks that they share, the names that they claim, and the news that the stored
// writes have changed. Unlike a lock, a claim lasts only while its tab answers.

import { TAB_ANSWER_MS_MAX, TIMER_MS_MAX } from './limits.js';
import { deferred } from './platform.js';

type Message = { kind: 'news' } | { kind: 'question' | 'answer'; name: string };

export class Tabs {
  private readonly locks = navigator.locks;
  private readonly channel: BroadcastChannel;
  private readonly claims = new Set<string>();
  /** This tab's questions that have no answer yet. */
  private readonly questions = new Set<{ name: string; resolve(isClaimed: boolean): void }>();

  constructor(name: string, onNews: () => void) {
    this.channel = new BroadcastChannel(name);
    this.channel.onmessage = ({ data }: MessageEvent<Message>) => {
      if (data.kind === 'news') onNews();
      else if (data.kind === 'answer') this.noteAnswer(data.name);
      else if (this.claims.has(data.name)) this.post({ kind: 'answer', name: data.name });
    };
  }

  notify(): void {
    this.post({ kind: 'news' });
  }

  /** Returns the function that ends the claim. */
  claim(name: string): () => void {
    this.claims.add(name);
    return () => void this.claims.delete(name);
  }

  /** Whether another tab claims the name. */
  async isClaimed(name: string): Promise<boolean> {
    const [answer, resolve] = deferred<boolean>();
    const question = { name, resolve };
    const timer = setTimeout(() => resolve(false), TAB_ANSWER_MS_MAX);
    this.questions.add(question);
    this.post({ kind: 'question', name });
    return answer.finally(() => {
      clearTimeout(timer);
      this.questions.delete(question);
    });
  }

  /**
   * Returns the function that releases the lock. The lock of a closed tab is released by the browser. That of a frozen
   * tab is not, so it is taken from a tab that has kept it for `patienceMs`, unless that tab claims its name.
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
    const wait = () => setTimeout(check, Math.min(patienceMs, TIMER_MS_MAX));
    const check = async () => {
      if (await this.isClaimed(name)) timer = wait();
      else controller.abort();
    };
    let timer = wait();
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

  private noteAnswer(name: string): void {
    for (const question of this.questions) if (question.name === name) question.resolve(true);
  }

  private post(message: Message): void {
    this.channel.postMessage(message);
  }
}
