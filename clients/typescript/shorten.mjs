// Shortens the names of internal members in dist/, which an app's bundler cannot do. The tests run on the result.

import { build } from 'esbuild';

/** None may be a member of an option, a result, a message of the server, or an object of the platform. */
const INTERNAL = `
  account adopt advance ageMs apply ask askedMs avoid begin calls causes cell controller delayMs during end ended
  follow followsRedirects generation hasReturned hasWritten init isAsking isInFlight isInside isLive isRead
  isRepeatable isTransient leave limit listeners mayBeAwaited mayResume mayRetry onEnd onSend onStall onUserChange
  open options owners path pause pending places receivers reconnected release reset response restart results save
  sendTo setStatus snapshot sockets socketsBlockedUntil source spare start state stateOf staysUntil stop storage
  stored surveyIfDue surveysAt take target timed timer update wake wasRedirected watch windowMs write writes`;

await build({
  entryPoints: ['dist/*.js'],
  outdir: 'dist',
  format: 'esm',
  allowOverwrite: true,
  mangleProps: new RegExp(`^(${INTERNAL.trim().split(/\s+/).join('|')})$`),
  // With it, all files get the same short names.
  mangleCache: {},
});
