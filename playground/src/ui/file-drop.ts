//! Files that are dropped on the window, or chosen in the browser's dialog.

import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { go, route } from '../router';

export const FILE_ENDINGS = '.csv,.tsv,.json,.jsonl,.ndjson,.geojson,.gz,.zst';

/** Files that are to become collections. The Schema page takes them from here once it has loaded its draft. */
export const offered = signal<readonly File[]>([]);

export function offerFiles(files: readonly File[]): void {
  if (files.length === 0) return;
  offered.value = [...offered.value, ...files];
  if (route.value.page !== 'schema') go('schema');
}

/** Browsers open their dialog only in answer to a click or a key. */
export function chooseFiles(): void {
  const input = Object.assign(document.createElement('input'), { type: 'file', accept: FILE_ENDINGS, multiple: true });
  input.addEventListener('change', () => offerFiles([...(input.files ?? [])]));
  input.click();
}

/**
 * Takes files that are dropped anywhere while a component is shown, and returns whether some are held over the window.
 * While a dialog is open, only a component `inDialog` gets them.
 */
export function useFileDrop(onFiles: (files: File[]) => void, { inDialog = false } = {}): boolean {
  const [isOver, setIsOver] = useState(false);
  const latest = useRef(onFiles);
  latest.current = onFiles;
  useEffect(() => {
    const onDrag = (event: DragEvent) => {
      if (!event.dataTransfer?.types.includes('Files')) return;
      // Otherwise the browser leaves the page for the file.
      event.preventDefault();
      if (inDialog !== (document.querySelector('dialog[open]') !== null)) return;
      setIsOver(event.type === 'dragover' || (event.type === 'dragleave' && event.relatedTarget !== null));
      if (event.type !== 'drop') return;
      // An editor would insert the text of the file.
      event.stopPropagation();
      latest.current([...event.dataTransfer.files]);
    };
    const controller = new AbortController();
    for (const kind of ['dragover', 'dragleave', 'drop'] as const)
      addEventListener(kind, onDrag, { capture: true, signal: controller.signal });
    return () => controller.abort();
  }, []);
  return isOver;
}
