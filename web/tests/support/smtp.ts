// A real SMTP server: Debian's aiosmtpd, which requires STARTTLS and delivers to a Maildir.

import { expect } from '@playwright/test';
import { simpleParser } from 'mailparser';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const HOST = '127.0.0.1';
/** Without OpenSSL's configuration, the certificate is not marked as a CA, which a server's must not be. */
const CERTIFICATE = `req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=smtp -addext subjectAltName=IP:${HOST} -keyout key.pem -out cert.pem`;
const SERVER = `-m aiosmtpd -n -dd -l ${HOST}:0 --tlscert cert.pem --tlskey key.pem -c aiosmtpd.handlers.Mailbox mail`;
/** The kernel chooses the port. With -dd, aiosmtpd logs its socket once it listens. */
const LISTENING = /laddr=\('[\d.]+', (\d+)\)/;

export type Smtp = Awaited<ReturnType<typeof startSmtp>>;

export async function startSmtp() {
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-smtp-'));
  execFileSync('openssl', CERTIFICATE.split(' '), { cwd: directory, stdio: 'pipe' });
  const child = spawn('/usr/bin/python3', SERVER.split(' '), { cwd: directory });
  const kill = () => child.kill('SIGKILL');
  process.once('exit', kill);
  let output = '';
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()));
  await expect(() => {
    expect(child.exitCode, `aiosmtpd stopped. Is python3-aiosmtpd installed?\n${output}`).toBeNull();
    expect(output).toMatch(LISTENING);
  }).toPass({ timeout: 15_000, intervals: [100] });
  const port = Number(LISTENING.exec(output)?.[1]);

  /** The text of a delivered mail to the address `to` that contains `words`, or ''. */
  async function find(to: string, words: string): Promise<string> {
    const delivered = join(directory, 'mail', 'new');
    for (const name of await readdir(delivered)) {
      const { headers, text = '' } = await simpleParser(await readFile(join(delivered, name)));
      if (headers.get('x-rcptto') === to && text.includes(words)) return text;
    }
    return '';
  }

  return {
    /** The admin API's mail settings for this server, without `web_url`. */
    settings: {
      host: HOST,
      port,
      ca_pem: await readFile(join(directory, 'cert.pem'), 'utf8'),
      from: 'Holdfast <files@example.org>',
      bundle_seconds: 1,
    },
    /** Waits for a mail to `to` with a link that contains `part`. */
    async receive(to: string, part: string) {
      const options = { message: `a mail to ${to} with ${part}`, timeout: 30_000, intervals: [200] };
      await expect.poll(() => find(to, part), options).not.toBe('');
      const text = await find(to, part);
      const link = text.match(/http[^\s<>]+/g)?.find((url) => url.includes(part));
      if (!link) throw new Error(`The mail has no link with ${part}:\n${text}`);
      return { text, link };
    },
    async stop() {
      process.off('exit', kill);
      if (kill()) await once(child, 'exit');
      await rm(directory, { recursive: true, force: true });
    },
  };
}
