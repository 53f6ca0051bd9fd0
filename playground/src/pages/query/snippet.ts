//! The same request for a shell.

import { operationAt } from './operation';

const quoted = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;

/** The request as a curl command. Variables that are no JSON are left out. */
export function curl(endpoint: string, query: string, variables: string, headers: Record<string, string>): string {
  let body = `{"query":${JSON.stringify(query)}`;
  if (variables.trim()) body += `,"variables":${variables.replace(/\s*\n\s*/g, ' ').trim()}`;
  body += '}';
  const streams = operationAt(query, 0).kind === 'subscription';
  const lines = [`curl ${streams ? '-sN' : '-s'} ${endpoint}`, `-H 'content-type: application/json'`];
  if (streams) lines.push(`-H 'accept: application/x-ndjson'`);
  for (const [name, value] of Object.entries(headers)) {
    // Commands get pasted into chats and shell histories, so the shell supplies the credential.
    lines.push(
      name === 'authorization' ? '-H "authorization: Bearer $VIVARIUM_KEY"' : `-H ${quoted(`${name}: ${value}`)}`,
    );
  }
  lines.push(`-d ${quoted(body)}`);
  return lines.join(' \\\n  ');
}
