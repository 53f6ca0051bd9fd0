//! A component whose script is loaded when it is first shown.

import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { returned, trouble } from '../state/server';
import { toast } from './Toast';

export function onDemand<P extends object>(load: () => Promise<{ default: ComponentType<P> }>): ComponentType<P> {
  let loaded: ComponentType<P> | undefined;
  return function OnDemand(props: P) {
    const [Loaded, setLoaded] = useState(() => loaded);
    useEffect(() => {
      if (Loaded) return;
      // A browser remembers that a script could not be fetched, so none is asked for while the server is away.
      if (trouble.value) return toast('Waiting for the server.');
      load().then(
        module => {
          loaded = module.default;
          setLoaded(() => loaded);
        },
        () => toast('A part of the page could not be loaded.', { name: 'Reload', act: () => location.reload() }),
      );
    }, [returned.value]);
    return Loaded ? <Loaded {...props} /> : null;
  };
}
