// The files that configure Vivarium and Caddy on the host.
//
// The first line of each has the checksum of the rest. By that line, server.sh knows the files that it may replace.

import { createHash } from 'node:crypto';
import { Failure } from './programs.js';
import { isTable, secretsOf } from './settings.js';

/** @typedef {import('./settings.js').Settings} Settings */
/** @typedef {{ path: string, text: string, checksum: string }} File */

/** @type {(settings: Settings) => File[]} */
export function filesOf(settings) {
  const texts = {
    '/etc/vivarium/config.toml': toml(merge(config(settings), settings.config ?? {})),
    '/etc/systemd/system/vivarium.service.d/deploy.conf': unit(settings),
    '/etc/caddy/vivarium.caddy': sites(settings),
  };
  return Object.entries(texts).map(([path, text]) => {
    const checksum = createHash('sha256').update(text).digest('hex');
    return { path, checksum, text: `# Written by \`npm run deploy\`. Do not edit. ${checksum}\n${text}` };
  });
}

/** @param {Settings} settings */
function config({ domain, databaseDomain, mailUrl, mailUser, mailFrom }) {
  const secret = '/run/credentials/vivarium.service/mail';
  /** @type {Record<string, unknown>} */
  let mail = { url: mailUrl };
  if (mailUrl.startsWith('http')) mail = { ...mail, header_files: { Authorization: secret } };
  else if (mailUser) mail = { ...mail, user: mailUser, password_file: secret };

  return {
    http: { behind_proxy: true, hosts: [databaseDomain], origins: [`https://${domain}`] },
    auth: { admin_key_file: '/var/lib/vivarium-keys/admin-key' },
    functions: { env: { SITE: `https://${domain}`, MAIL_FROM: mailFrom }, destinations: { mail } },
  };
}

/** @param {Settings} settings */
function unit(settings) {
  const credentials = secretsOf(settings).map(name => `LoadCredential=${name}:/etc/vivarium/secrets/${name}\n`);
  return `[Service]
Environment=VIVARIUM_CONFIG=/etc/vivarium/config.toml
StateDirectory=vivarium-keys
${credentials.join('')}`;
}

/** @param {Settings} settings */
function sites({ domain, databaseDomain }) {
  return `${domain} {
	root * /srv/vivarium-pages/current
	encode gzip
	# A page that was opened before a deploy still finds its scripts.
	@replaced {
		path /assets/*
		not file
	}
	handle @replaced {
		root * /srv/vivarium-pages/earlier
	}
	# A browser must ask for index.html again, because it names the scripts of the newest build.
	@page not path /assets/*
	handle @page {
		header Cache-Control no-cache
		try_files {path} /index.html
	}
	file_server
}

${databaseDomain} {
	reverse_proxy 127.0.0.1:4000
}
`;
}

/** @type {(base: Record<string, unknown>, added: Record<string, unknown>) => Record<string, unknown>} */
function merge(base, added) {
  const merged = { ...base };
  for (const [name, value] of Object.entries(added)) {
    const old = merged[name];
    merged[name] = isTable(old) && isTable(value) ? merge(old, value) : value;
  }
  return merged;
}

/** One line for each value, with its whole dotted key. @type {(table: Record<string, unknown>, prefix?: string) => string} */
function toml(table, prefix = '') {
  const lines = Object.entries(table).map(([name, value]) => {
    const key = prefix + tomlKey(name);
    return isTable(value) && Object.keys(value).length > 0 ? toml(value, `${key}.`) : `${key} = ${tomlValue(value)}\n`;
  });
  return lines.join('');
}

/** @type {(name: string) => string} */
const tomlKey = name => (/^[\w-]+$/.test(name) ? name : tomlValue(name));

/** @type {(value: unknown) => string} */
function tomlValue(value) {
  if (value === null) throw new Failure('"config" in deploy.json has a null, which TOML cannot store. Omit it.');
  if (Array.isArray(value)) return `[${value.map(tomlValue).join(', ')}]`;
  if (isTable(value)) {
    const members = Object.entries(value).map(([name, member]) => `${tomlKey(name)} = ${tomlValue(member)}`);
    return `{ ${members.join(', ')} }`;
  }
  // TOML reads JSON's strings, numbers and booleans, but wants one more character escaped.
  return JSON.stringify(value).replaceAll('\x7f', '\\u007f');
}
