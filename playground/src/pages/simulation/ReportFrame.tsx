//! A report in a sandbox. It has inline script and may come from anybody, so it shares no origin with this page.

import { useRef } from 'preact/hooks';
import { prefix } from '../../api/connection';
import type { Report } from './state';

/** `srcdoc` would inherit the page's policy, which allows no inline script. This document has its own. */
const FRAME = `${prefix}/playground/report.html`;

/** Shows its first report. Another one needs another `key`. */
export function ReportFrame({ report }: { report: Report }) {
  const isSent = useRef(false);
  const send = (frame: HTMLIFrameElement) => {
    // Writing the report makes the frame load again.
    if (isSent.current) return;
    isSent.current = true;
    // A sandbox has no origin to name.
    frame.contentWindow?.postMessage(report.html, '*');
  };
  return (
    <iframe
      class="sim-frame"
      title={`Report ${report.name}`}
      sandbox="allow-scripts"
      src={FRAME}
      onLoad={event => send(event.currentTarget)}
    />
  );
}
