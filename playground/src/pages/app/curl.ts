//! Requests for a shell.

import { type AppRequest, KEY_VARIABLE, type Snippet } from './request';
import { json } from './value';

export const shellWord = (text: string): string =>
  /^[\w./:=,@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** A command with the request's key and headers. `options` are quoted already. */
export function curlCommand({ needsKey, headers }: AppRequest, flags: string, url: string, options: string[]): string {
  return [
    // Without -g, curl takes the brackets of an IPv6 address for a pattern.
    `curl ${flags}${url.includes('[') ? ' -g' : ''} ${shellWord(url)}`,
    ...(needsKey ? [`-H "authorization: Bearer $${KEY_VARIABLE}"`] : []),
    ...Object.entries(headers).map(([name, value]) => `-H ${shellWord(`${name}: ${value}`)}`),
    ...options,
  ].join(' \\\n  ');
}

export const jsonBody = (body: string): string[] => ["-H 'content-type: application/json'", `-d ${shellWord(body)}`];

export function curl(request: AppRequest): Snippet {
  const { url, query, variables, operation } = request;
  const streams = operation.operation === 'subscription';
  // Line breaks end comments, and belong to block strings.
  const line = /#|"""/.test(query) ? query : query.replace(/\s*\n\s*/g, ' ');
  const body = json({ query: line, ...(Object.keys(variables).length > 0 && { variables }) });
  const options = [...(streams ? ["-H 'accept: application/x-ndjson'"] : []), ...jsonBody(body)];
  return { code: curlCommand(request, streams ? '-sN' : '-s', `${url}/graphql`, options), notes: [] };
}
