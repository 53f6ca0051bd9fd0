//! A file in a cell or a form: its name, a thumbnail of a picture, and the ways to save and to replace it.
//!
//! Invariant: the page never opens a file. A picture is decoded and drawn anew, and all else is only saved.

import { useRef } from 'preact/hooks';
import { viewAs } from '../../api/connection';
import { messageOf } from '../../api/errors';
import { received, requestOk } from '../../api/request';
import { choose, chosenOf, type FileValue } from '../../api/uploads';
import { parseJson } from '../../json';
import { saveFile } from '../../ui/download';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { size } from '../../words';
import { asStep } from './edits';
import { cellOf } from './typing';
import type { EditorProps } from './ValueEditor';

const PICTURE = /^image\/(png|jpeg|gif|webp|avif)$/;
/** Twice the size in a form, for dense screens. */
const THUMBNAIL_PIXELS = 192;
/** A few screens of rows. */
const THUMBNAILS_MAX = 300;

const thumbnails = new Map<unknown, Promise<string>>();

async function bytesOf(file: FileValue): Promise<Blob> {
  const chosen = chosenOf(file);
  if (chosen) return chosen;
  // A pasted value could name any route, which would get the credential.
  if (!file.url?.startsWith('/files/') || /\/(\.|%2e){2}|\\/i.test(file.url))
    throw new Error('This is no stored file.');
  return received((await requestOk(file.url, { view: viewAs })).blob());
}

async function draw(file: FileValue): Promise<string> {
  const image = await createImageBitmap(await bytesOf(file));
  const scale = Math.min(1, THUMBNAIL_PIXELS / Math.max(image.width, image.height));
  const [width, height] = [Math.ceil(image.width * scale), Math.ceil(image.height * scale)];
  const canvas = Object.assign(document.createElement('canvas'), { width, height });
  canvas.getContext('2d')?.drawImage(image, 0, 0, width, height);
  image.close();
  return canvas.toDataURL('image/webp');
}

function thumbnailOf(file: FileValue): Promise<string> {
  const key = file.url ?? file.chosenFile;
  const thumbnail = thumbnails.get(key) ?? draw(file);
  thumbnails.set(key, thumbnail);
  thumbnail.catch(() => thumbnails.delete(key));
  for (const old of thumbnails.keys()) if (thumbnails.size > THUMBNAILS_MAX) thumbnails.delete(old);
  return thumbnail;
}

function Thumbnail({ file }: { file: FileValue }) {
  const { value } = useLoaded(() => thumbnailOf(file), [file.url, file.chosenFile]);
  return value ? <img src={value} alt="" /> : null;
}

function save(file: FileValue): void {
  bytesOf(file).then(
    bytes => saveFile(file.name, [bytes], 'application/octet-stream'),
    error => toast(messageOf(error)),
  );
}

export function FileView({ file, tabIndex }: { file: FileValue; tabIndex?: number }) {
  return (
    <span class="file">
      {PICTURE.test(file.type) && <Thumbnail file={file} />}
      <button type="button" class="link" dir="auto" tabIndex={tabIndex} title="Download" onClick={() => save(file)}>
        {String(file.name)}
      </button>
      <span class="muted">{size(file.size ?? 0)}</span>
    </span>
  );
}

/** The handlers of an element that takes a dropped file. `takerOf` says what takes it at a place, if anything does. */
export function dropHandlers(takerOf: (target: Element) => [Element, (file: FileValue) => void] | undefined) {
  const onDrag = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes('Files')) return;
    // Otherwise the browser leaves the page for the file.
    event.preventDefault();
    event.stopPropagation();
    const [element, take] = takerOf(event.target as Element) ?? [];
    element?.toggleAttribute('data-drop', event.type === 'dragover');
    if (event.type === 'dragover') event.dataTransfer.dropEffect = take ? 'copy' : 'none';
    if (event.type !== 'drop' || !take) return;
    const [file, ...others] = event.dataTransfer.files;
    if (file && others.length === 0) take(choose(file));
    else toast('A field holds one file. Drop one at a time.');
  };
  return { onDragOver: onDrag, onDragLeave: onDrag, onDrop: onDrag };
}

/** A cell may hold any text that was pasted into it. */
function fileIn(text: string): FileValue | undefined {
  try {
    return text.startsWith('{') ? (parseJson(text) as FileValue) : undefined;
  } catch {
    return undefined;
  }
}

export function FileEditor({ input, cell, id, label, hint, faultId, isLocked, onChange }: EditorProps) {
  const box = useRef<HTMLDivElement>(null);
  const file = fileIn(cell.text);
  const take = (next: FileValue) => asStep(() => onChange(cellOf(input, next)));
  const browse = () => {
    const dialog = Object.assign(document.createElement('input'), { type: 'file' });
    dialog.addEventListener('change', () => dialog.files?.[0] && take(choose(dialog.files[0])));
    dialog.click();
  };
  const drop = dropHandlers(() => (isLocked || !box.current ? undefined : [box.current, take]));
  return (
    <div ref={box} class="grow file-editor" role="group" aria-label={label} {...drop}>
      <button type="button" id={id} class="plain" disabled={isLocked} aria-describedby={faultId} onClick={browse}>
        Choose…
      </button>
      {file ? <FileView file={file} /> : <span class="muted">{hint}</span>}
    </div>
  );
}
