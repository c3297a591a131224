import { createHash, createHmac } from 'node:crypto';
import type { Api } from './api.ts';

const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');
const hmac = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest();

/** Creates an S3 key for the signed-in user, and calls the IAM API with it. */
export async function iamClient(api: Api) {
  const key = (await (await api.call('POST', '/account/keys')).json()) as {
    access_key: string;
    secret_key: string;
  };
  const url = new URL(((await (await api.call('GET', '/account')).json()) as { s3_url: string }).s3_url);

  /** Returns the reply's XML. Throws unless the status is 2xx. */
  return async (params: Record<string, string>) => {
    const body = new URLSearchParams({ ...params, Version: '2010-05-08' }).toString();
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = [time.slice(0, 8), 'us-east-1', 'iam', 'aws4_request'];
    const signed = 'host;x-amz-date';
    const request = [
      'POST',
      '/',
      '',
      `host:${url.host}`,
      `x-amz-date:${time}`,
      '',
      signed,
      sha256(body),
    ].join('\n');
    const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), sha256(request)].join('\n');
    const signature = [...scope, text].reduce(hmac, Buffer.from(`AWS4${key.secret_key}`)).toString('hex');
    const headers = {
      'Content-Type': 'application/x-www-form-urlencoded',
      'X-Amz-Date': time,
      Authorization: `AWS4-HMAC-SHA256 Credential=${key.access_key}/${scope.join('/')}, SignedHeaders=${signed}, Signature=${signature}`,
    };
    const response = await fetch(url, { method: 'POST', headers, body });
    if (!response.ok) throw new Error(`IAM: ${response.status} ${await response.text()}`);
    return response.text();
  };
}
