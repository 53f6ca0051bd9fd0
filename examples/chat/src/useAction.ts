// Runs what a form or a button starts, and keeps its failure.

import { type SubmitEvent, useState } from 'react';

export function useAction() {
  const [isBusy, setIsBusy] = useState(false);
  const [error, setError] = useState<Error>();

  async function run(action: () => Promise<unknown>) {
    setIsBusy(true);
    setError(undefined);
    await action().catch(setError);
    setIsBusy(false);
  }

  /** A handler for `onSubmit`. The action reads the form's fields by their names. */
  const submit =
    (action: (field: (name: string) => string) => Promise<unknown>) => (event: SubmitEvent<HTMLFormElement>) => {
      event.preventDefault();
      const form = new FormData(event.currentTarget);
      run(() => action(name => String(form.get(name) ?? '')));
    };

  return { isBusy, error, run, submit };
}
