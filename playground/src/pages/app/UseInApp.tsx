//! "Use this in my app": an operation as code in each language, with the endpoint that it goes to.

import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { credential, database, headersFor, urlOf, viewAs } from '../../api/connection';
import { messageOf } from '../../api/errors';
import type { Operation } from '../../api/http';
import { loadSqlCatalog } from '../../api/sql';
import { conceal, go } from '../../router';
import { asOf } from '../../state/past';
import { collections, schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import { copyText } from '../../ui/copy';
import { Dialog } from '../../ui/Dialog';
import { saveRoute } from '../../ui/download';
import { named, Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { inversesOf } from '../data/rules';
import { withAsOf } from '../past/as-of';
import { curl, shellWord } from './curl';
import { highlighted, type Syntax } from './highlight';
import { apollo, python, typescript, urql } from './programs';
import { type AppRequest, KEY_VARIABLE, NoSnippet, requestOf, type Snippet } from './request';
import { rest } from './rest';
import { sql } from './statement';
import './app.css';

const SYNTAXES = {
  TypeScript: 'javascript',
  Python: 'python',
  urql: 'javascript',
  Apollo: 'javascript',
  curl: 'shell',
  REST: 'shell',
  SQL: 'sql',
} satisfies Record<string, Syntax>;
type Language = keyof typeof SYNTAXES;

const PROGRAMS = { TypeScript: typescript, Python: python, urql, Apollo: apollo, curl };
const LANGUAGES = named(...Object.keys(SYNTAXES));

/** The dialog opens with the language of the last time. */
let lastLanguage: Language = 'TypeScript';

/** A result, or why there is none. */
function attempt<T>(work: () => T): T | NoSnippet {
  try {
    return work();
  } catch (error) {
    if (error instanceof NoSnippet) return error;
    throw error;
  }
}

interface Props {
  operation: Operation;
  /** It may hold an encrypted value. The SQL console stores its text in the browser, so it must not get the snippet. */
  isSecret?: boolean;
  onClose(): void;
}

export default function UseInApp({ operation, isSecret, onClose }: Props) {
  const [language, setLanguage] = useState(lastLanguage);
  lastLanguage = language;
  const request = useMemo(
    () =>
      attempt(() =>
        requestOf({
          url: urlOf(''),
          query: withAsOf(operation, asOf.value).query,
          operationName: operation.operationName,
          variables: operation.variables ?? '',
          headers: headersFor(operation.headers ?? {}, viewAs),
          schema: schema.value,
        }),
      ),
    [operation, schema.value],
  );
  return (
    <Dialog label="Use this in my app" onClose={onClose}>
      <div class="bar use-head">
        <h2 class="grow">Use this in my app</h2>
        <button type="button" class="ghost icon" aria-label="Close" onClick={onClose}>
          ×
        </button>
      </div>
      <div class="bar">
        <Tabs label="Languages" tabs={LANGUAGES} value={language} onChange={id => setLanguage(id as Language)} />
      </div>
      <div class="body use-body" role="tabpanel" aria-label={language}>
        {request instanceof NoSnippet ? (
          <Missing title="Nothing to show yet" reason={request.message} />
        ) : language === 'SQL' ? (
          <Sql request={request} isSecret={isSecret} />
        ) : (
          <Http request={request} language={language} />
        )}
      </div>
    </Dialog>
  );
}

function Http({ request, language }: { request: AppRequest; language: Exclude<Language, 'SQL'> }) {
  const api = schema.value && { schema: schema.value, collections: collections.value };
  const snippet = language === 'REST' ? api && attempt(() => rest(request, api)) : PROGRAMS[language](request);
  const [file, name] = language === 'REST' ? ['openapi.json', 'OpenAPI'] : ['schema.graphql', 'Schema'];
  return (
    <>
      <Endpoint text={`${request.url}/${language === 'REST' ? 'rest' : 'graphql'}`}>
        <button
          type="button"
          class="ghost"
          title={`Download ${file}`}
          onClick={() => saveRoute(`/${file}`, file).catch(error => toast(messageOf(error)))}
        >
          {name} ↓
        </button>
      </Endpoint>
      {snippet ? (
        <Code request={request} language={language} snippet={snippet} />
      ) : (
        <p class="muted">Loading the schema</p>
      )}
    </>
  );
}

function Sql({ request, isSecret }: { request: AppRequest; isSecret?: boolean }) {
  const { value, error } = useLoaded(
    async () => isAdmin.value && Promise.all([loadSqlCatalog(), declaredSchema()]),
    [schema.value],
  );
  if (!isAdmin.value)
    return <Missing title="SQL needs an admin key here" reason="Only an admin can look up the names of the tables." />;
  if (error) return <Missing title="The tables could not be read" reason={error} />;
  if (!value || !schema.value) return <p class="muted">Loading the tables</p>;
  const [{ address, tables }, { sdl }] = value;
  const api = { schema: schema.value, collections: collections.value, tables, inverses: inversesOf(sdl) };
  const snippet = attempt(() => sql(request, api));
  const host = address?.replace(/^(0\.0\.0\.0|\[::\])(?=:)/, location.hostname);
  const url = `postgresql://${request.needsKey ? 'KEY_NAME@' : ''}${host}/${database}`;
  const setup = `${request.needsKey ? `PGPASSWORD="$${KEY_VARIABLE}" ` : ''}psql ${shellWord(url)}`;
  return (
    <>
      {address ? (
        <Endpoint text={url} />
      ) : (
        <p class="use-endpoint muted">
          <span>
            The SQL port is off. Start the server with <code>--sql-listen 127.0.0.1:5432</code> to connect a driver.
          </span>
        </p>
      )}
      <Code
        request={request}
        language="SQL"
        opensInConsole={!isSecret}
        snippet={snippet instanceof NoSnippet || !address ? snippet : { ...snippet, setup }}
      />
    </>
  );
}

function Endpoint({ text, children }: { text: string; children?: ComponentChildren }) {
  return (
    <p class="use-endpoint">
      <span class="muted">Endpoint</span>
      <code class="grow">{text}</code>
      <CopyButton text={text} what="the endpoint" />
      {children}
    </p>
  );
}

interface CodeProps {
  request: AppRequest;
  language: Language;
  snippet: Snippet | NoSnippet;
  opensInConsole?: boolean;
}

function Code({ request, language, snippet, opensInConsole }: CodeProps) {
  if (snippet instanceof NoSnippet) return <Missing title={`No exact form in ${language}`} reason={snippet.message} />;
  const { code, setup } = snippet;
  const notes = [...request.notes, ...snippet.notes, ...accessNotes(request, language)];
  return (
    <>
      <section class="use-code">
        <header>
          <h3 class="grow">{language}</h3>
          {opensInConsole && (
            <button type="button" class="link use-link" onClick={() => go('sql', '', conceal({ text: code }))}>
              Open in the SQL console
            </button>
          )}
          <CopyButton text={code} what="the snippet" isPrimary />
        </header>
        <pre role="region" aria-label="Snippet" tabIndex={0}>
          {highlighted(code, SYNTAXES[language])}
        </pre>
      </section>
      {setup && (
        <section class="use-code">
          <header>
            <h3 class="grow">{language === 'SQL' ? 'Connect' : 'Install'}</h3>
            <CopyButton text={setup} what="the command" />
          </header>
          <pre role="region" aria-label="Setup" tabIndex={0}>
            {setup}
          </pre>
        </section>
      )}
      {notes.length > 0 && (
        <ul class="use-notes" aria-label="Notes">
          {[...new Set(notes)].map(note => (
            <li key={note}>{note}</li>
          ))}
        </ul>
      )}
    </>
  );
}

function accessNotes({ needsKey }: AppRequest, language: Language): string[] {
  const isWeb = SYNTAXES[language] === 'javascript';
  const secret = credential()?.kind === 'session' && language !== 'SQL' ? "a user's session token" : 'an API key';
  return [
    ...(needsKey ? [`Set ${KEY_VARIABLE} to ${secret}. Your own is never part of a snippet.`] : []),
    ...(isWeb ? ["In a browser, use a user's session and never an API key, and allow the page with --origin."] : []),
  ];
}

function Missing({ title, reason }: { title: string; reason: string }) {
  return (
    <div class="empty" role="status">
      <h3>{title}</h3>
      <p>{reason}</p>
    </div>
  );
}

/** Says itself what came of it: a toast would be behind the dialog. */
function CopyButton({ text, what, isPrimary }: { text: string; what: string; isPrimary?: boolean }) {
  const [done, setDone] = useState<{ text: string; isCopied: boolean }>();
  const word = done?.text !== text ? 'Copy' : done.isCopied ? 'Copied' : 'Could not copy';
  return (
    <button
      type="button"
      class={isPrimary ? 'run' : 'ghost'}
      aria-label={`${word} ${what}`}
      aria-live="polite"
      onClick={async () => setDone({ text, isCopied: await copyText(text) })}
    >
      {word}
    </button>
  );
}
