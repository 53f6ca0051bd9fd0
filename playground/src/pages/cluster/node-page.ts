//! Where another node serves this page. Nodes tell each other only their peer addresses, so it is known in two layouts:
//! machines that all use the same ports, and the nodes of `vivarium demo --nodes`.

/** In the demo, a node's peer port is so far above its HTTP port. */
const DEMO_PORT_OFFSET = 100;

const isLoopback = (host: string) => ['localhost', '127.0.0.1', '[::1]'].includes(host);

function split(address: string | null | undefined): { host: string; port: number } | undefined {
  const [, host, port] = /^([\w.-]+|\[[\da-f:]+\]):(\d+)$/i.exec(address ?? '') ?? [];
  return host ? { host: host.toLowerCase(), port: Number(port) } : undefined;
}

/** `page` is the URL of this page, on the node with the peer address `own`. */
export function pageOn(address: string | null, own: string | null | undefined, page: string): string | undefined {
  const [other, self, url] = [split(address), split(own), new URL(page)];
  if (!other || !self || address === own) return undefined;
  // Behind a proxy, the page's address says nothing about the nodes'.
  if (url.hostname !== self.host && !(isLoopback(url.hostname) && isLoopback(self.host))) return undefined;
  if (other.host !== self.host && other.port === self.port) url.hostname = other.host;
  else if (other.host === self.host && self.port - Number(url.port) === DEMO_PORT_OFFSET)
    url.port = String(other.port - DEMO_PORT_OFFSET);
  else return undefined;
  return url.href;
}
