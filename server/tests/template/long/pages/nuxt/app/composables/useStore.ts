import type { Store } from '@vivarium-db/client';
import { onMounted, onUnmounted, shallowRef } from 'vue';

export function useStore<State>(store: Store<State>) {
  const state = shallowRef(store.get());
  let unsubscribe: (() => void) | undefined;
  // A server mounts nothing, so it opens no subscription.
  onMounted(() => {
    unsubscribe = store.subscribe(next => {
      state.value = next;
    });
  });
  onUnmounted(() => unsubscribe?.());
  return state;
}
