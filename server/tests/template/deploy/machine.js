// A new server, emulated by qemu on an overlay of the disk of image.sh. It needs sandbox.sh, and one runs at a time.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Command, until } from '../../../../tools/harness/process.mjs';

const IMAGE = process.env.MACHINE_IMAGE ?? assert.fail('run sandbox.sh');
const FOLDER = process.env.MACHINE_FOLDER ?? assert.fail('run sandbox.sh');
/** The machine reaches this port of the sandbox on its own loopback. */
export const MAIL_PORT = 8025;

const SOCKET = join(FOLDER, 'ssh');
const AUTHORITY = '/var/lib/caddy/.local/share/caddy/pki/authorities/local';

export class Machine {
  #qemu;
  /** @type {Command | undefined} */
  #connection;

  constructor() {
    const ports = [22, 80, 443].map(port => `hostfwd=tcp:127.0.0.1:${port}-10.0.2.15:${port}`);
    const options = {
      accel: 'tcg',
      m: '2G',
      display: 'none',
      serial: 'stdio',
      kernel: join(IMAGE, 'kernel'),
      initrd: join(IMAGE, 'initrd'),
      append: 'root=/dev/vda rw console=ttyS0 quiet mitigations=off',
      drive: `file=${join(IMAGE, 'disk.raw')},format=raw,if=virtio,snapshot=on`,
      nic: `user,model=virtio-net-pci,restrict=on,${ports.join(',')}`,
    };
    const words = Object.entries(options).flatMap(([name, value]) => [`-${name}`, value]);
    this.#qemu = new Command('qemu-system-x86_64', ['-nodefaults', ...words]);
  }

  static async boot() {
    const machine = new Machine();
    await machine.#connect();
    const [certificate, key] = ['root.crt', 'root.key'].map(name => readFileSync(join(FOLDER, name), 'utf8'));
    await machine.run(`
      mkdir -p /opt/authority /etc/systemd/system/caddy.service.d
      printf %s '${certificate}' > /opt/authority/root.crt
      printf %s '${key}' > /opt/authority/root.key
      printf '%s\\n' [Service] TimeoutStartSec=infinity 'ExecStartPre=install -D -t ${AUTHORITY} /opt/authority/root.crt /opt/authority/root.key' \\
        > /etc/systemd/system/caddy.service.d/authority.conf`);
    return machine;
  }

  /** Runs a script as root, and returns its output. */
  async run(/** @type {string} */ script) {
    const running = promisify(execFile)('ssh', ['-S', SOCKET, 'server', 'sudo bash -euo pipefail'], {
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    running.child.stdin?.end(script);
    return (await running).stdout.trim();
  }

  async reboot() {
    const connection = this.#connection;
    await this.run('systemd-run --quiet --on-active=1 systemctl reboot');
    await connection?.ends(255);
    await this.#connect();
  }

  async lose() {
    await this.#connection?.stop();
    await this.#qemu.stop('SIGKILL');
  }

  async #connect() {
    // It also fails while the machine shuts down.
    const started = 'test "$(systemctl is-system-running --wait)" = running';
    const probe = () => promisify(execFile)('ssh', ['-o', 'ConnectTimeout=30', 'server', started]);
    await until('the machine', () => probe().then(Boolean, () => !this.#qemu.assertRuns()));

    // Only traffic tells the connection that the machine has rebooted.
    const keepAlive = ['-o', 'ServerAliveInterval=5', '-o', 'ServerAliveCountMax=60'];
    const options = ['-M', '-S', SOCKET, '-R', `${MAIL_PORT}:127.0.0.1:${MAIL_PORT}`, ...keepAlive];
    this.#connection = new Command('ssh', [...options, 'server', 'echo connected && cat']);
    await this.#connection.prints(/(connected)/);
  }
}
