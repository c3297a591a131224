// The server reports the addresses that it listens on. These functions make them usable from elsewhere.
import { BASE } from '../../lib/base';

const ANY_HOST = /^(https?:\/\/)?(0\.0\.0\.0|\[::\])(?=:|\/|$)/;

export const reachable = (address: string) =>
  address.replace(ANY_HOST, (_, scheme?: string) => (scheme ?? '') + location.hostname);

/** The address of the web app, without a slash at its end. */
export const appAddress = () => location.origin + BASE;

export const shellWord = (word: string) =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
