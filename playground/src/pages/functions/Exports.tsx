//! The exports of the module, each with what the schema attaches to it.

import { useMemo } from 'preact/hooks';
import { urlOf } from '../../api/connection';
import type { Module } from '../../api/functions';
import { go, href } from '../../router';
import { schema } from '../../state/server';
import { showTab } from '../../state/tabs';
import { copyText } from '../../ui/copy';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { sampleCall } from '../query/own-roots';
import { outlineOf } from '../schema/outline';
import { type Attachment, attachmentsOf, placeOfExport } from './attachments';

interface Props {
  sdl: string;
  module: Module;
  onPlace(place: { line: number; column: number }): void;
}

export function Exports({ sdl, module, onPlace }: Props) {
  const attachments = useMemo(() => {
    const outline = outlineOf(sdl);
    return outline ? attachmentsOf(outline) : [];
  }, [sdl]);
  const show = (name: string) => {
    const place = placeOfExport(module.text, name);
    if (place) onPlace(place);
    else toast(`Could not find where ${name} is declared.`);
  };
  return (
    <>
      <div class="bar">
        <span class="title">{counted(module.exports.length, 'export')}</span>
      </div>
      <ul class="grow scroll functions-list" aria-label="Exports" tabIndex={0}>
        {module.exports.map(name => {
          const own = attachments.filter(one => one.run === name);
          return (
            <li key={name}>
              <button type="button" class="link mono functions-export" onClick={() => show(name)}>
                {name}
              </button>
              {own.map((one, at) => (
                <div key={at} class="functions-attachment">
                  <span class="badge">{'isAction' in one ? 'action' : one.kind}</span>
                  <div>
                    <Attached attachment={one} />
                  </div>
                </div>
              ))}
              {own.length === 0 && (
                <p class="muted">
                  Not in the schema: <code>tx.later</code>, <code>ctx.call</code> or <code>then</code> can call it.
                </p>
              )}
            </li>
          );
        })}
      </ul>
    </>
  );
}

function Attached({ attachment: one }: { attachment: Attachment }) {
  switch (one.kind) {
    case 'query':
    case 'mutation':
      return (
        <>
          <code class="functions-signature">{one.signature}</code>
          <span class="muted">for</span> {one.roles.join(', ')} <TryButton operation={one.kind} name={one.run} />
        </>
      );
    case 'trigger':
      return (
        <>
          <a href={href('schema', one.collection)}>{one.collection}</a>{' '}
          <span class="muted">{one.on.join(', ').toLowerCase()}</span>
        </>
      );
    case 'hook':
      return <Hook name={one.name} methods={one.methods} secret={one.secret} />;
    case 'schedule':
      if ('cron' in one)
        return (
          <>
            <span class="muted">at</span> <code>{one.cron}</code> <span class="muted">in {one.timeZone}</span>
          </>
        );
      return (
        <>
          <span class="muted">every</span> <code>{one.every}</code>
          {one.offset && (
            <>
              <span class="muted">, offset</span> <code>{one.offset}</code>
            </>
          )}
        </>
      );
    case 'mail':
      return (
        <>
          <a href={href('schema', one.collection)}>{one.collection}</a>{' '}
          <span class="muted">verification and password reset</span>
        </>
      );
  }
}

/** Absent while the page is viewed as a role that cannot call the function. */
function TryButton({ operation, name }: { operation: 'query' | 'mutation'; name: string }) {
  const root = operation === 'query' ? schema.value?.getQueryType() : schema.value?.getMutationType();
  const field = root?.getFields()[name];
  if (!field) return null;
  const open = () => {
    showTab(sampleCall({ operation, field }));
    go('query');
  };
  return (
    <button type="button" class="link functions-action" aria-label={`Open in Query: ${name}`} onClick={open}>
      Open in Query
    </button>
  );
}

function Hook({ name, methods, secret }: { name: string; methods: string[]; secret?: string }) {
  const url = urlOf(`/hooks/${encodeURIComponent(name)}`);
  const copy = async () => toast((await copyText(url)) ? 'URL copied.' : 'Could not copy. Select the text.');
  return (
    <>
      <code class="functions-signature">
        {methods.join(', ')} {url}
      </code>
      {secret && (
        <>
          <span class="muted">secret</span> {secret}{' '}
        </>
      )}
      <button
        type="button"
        class="link functions-action"
        aria-label={`Copy URL of ${name}`}
        onClick={() => void copy()}
      >
        Copy URL
      </button>
    </>
  );
}
