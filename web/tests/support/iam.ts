import { createHash, createHmac } from 'node:crypto';
import type { Api } from './api.ts';

const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');
const hmac = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest();

/** Creates an S3 key for the signed-in user, and signs requests to the S3 port with it. */
export async function signingClient(api: Api, service: 'iam' | 's3') {
  const key = (await (await api.call('POST', '/account/keys')).json()) as {
    access_key: string;
    secret_key: string;
  };
  const endpoint = await api.s3Url();

  /** Header names are in lower case. Returns the reply's body. Throws unless the status is 2xx. */
  return async (method: string, path: string, extraHeaders: Record<string, string>, body: string) => {
    const url = new URL(path, endpoint);
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = [time.slice(0, 8), 'us-east-1', service, 'aws4_request'];
    const headers = {
      ...extraHeaders,
      ...(service === 's3' && { 'x-amz-content-sha256': sha256(body) }),
      'x-amz-date': time,
    };
    const sorted = Object.entries({ ...headers, host: url.host }).sort(([a], [b]) => (a < b ? -1 : 1));
    const signed = sorted.map(([name]) => name).join(';');
    const lines = sorted.map((pair) => pair.join(':'));
    const request = [method, url.pathname, '', ...lines, '', signed, sha256(body)].join('\n');
    const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), sha256(request)].join('\n');
    const signature = [...scope, text].reduce(hmac, Buffer.from(`AWS4${key.secret_key}`)).toString('hex');
    const authorization = `AWS4-HMAC-SHA256 Credential=${key.access_key}/${scope.join('/')}, SignedHeaders=${signed}, Signature=${signature}`;
    const response = await fetch(url, { method, headers: { ...headers, authorization }, body });
    if (!response.ok) throw new Error(`${service}: ${response.status} ${await response.text()}`);
    return response.text();
  };
}

/** Calls the IAM API as the signed-in user. */
export async function iamClient(api: Api) {
  const send = await signingClient(api, 'iam');
  return (params: Record<string, string>) => {
    const body = new URLSearchParams({ ...params, Version: '2010-05-08' }).toString();
    return send('POST', '/', { 'content-type': 'application/x-www-form-urlencoded' }, body);
  };
}
