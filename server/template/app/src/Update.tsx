// Installs the service worker, and offers a reload when a deploy has replaced the files of this page.

import { useEffect, useState } from 'react';

/** A browser looks for a new service worker by itself only when a page loads. */
const CHECK_INTERVAL_MS = 10 * 60 * 1000;
const ASSETS = `${import.meta.env.BASE_URL}assets/`;

export function Update() {
  const [isOutdated, setIsOutdated] = useState(false);

  useEffect(() => {
    // Only HTTPS and localhost have service workers.
    const workers = navigator.serviceWorker as ServiceWorkerContainer | undefined;
    if (!workers) return;
    workers.onmessage = ({ data: files }: MessageEvent<string[]>) => {
      const scripts = [...document.scripts].map(script => script.src);
      const styles = [...document.styleSheets].map(sheet => sheet.href ?? '');
      const own = [...scripts, ...styles].filter(url => url.startsWith(new URL(ASSETS, location.href).href));
      setIsOutdated(own.some(url => !files.includes(url)));
    };

    // Offline this fails, and a later check tries again.
    const check = () =>
      workers
        .register(`${import.meta.env.BASE_URL}service-worker.js`)
        .then(registration => registration.update())
        .catch(console.warn);
    check();
    const timer = setInterval(check, CHECK_INTERVAL_MS);
    const listening = new AbortController();
    for (const type of ['online', 'visibilitychange']) addEventListener(type, check, { signal: listening.signal });
    return () => {
      clearInterval(timer);
      listening.abort();
    };
  }, []);

  if (!isOutdated) return null;
  return (
    <aside role="status">
      A new version is ready.
      <button type="button" onClick={() => location.reload()}>
        Reload
      </button>
    </aside>
  );
}
