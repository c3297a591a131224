// The server reports the addresses that it listens on. These functions make them usable from elsewhere.

const ANY_HOST = /^(https?:\/\/)?(0\.0\.0\.0|\[::\])(?=:|\/|$)/;

export const reachable = (address: string) =>
  address.replace(ANY_HOST, (_, scheme?: string) => (scheme ?? '') + location.hostname);

export const shellWord = (word: string) =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
