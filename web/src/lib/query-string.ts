type Value = string | number | string[] | undefined;

/** "?a=1&b=2", without the undefined values. Slashes stay readable. */
export function queryString(values: Record<string, Value>): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) {
    for (const item of [value ?? []].flat()) params.append(name, String(item));
  }
  const text = params.toString().replaceAll('%2F', '/').replaceAll('+', '%20');
  return text && `?${text}`;
}
