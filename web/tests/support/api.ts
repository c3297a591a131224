import type { APIRequestContext } from '@playwright/test';
import { PASSWORD, type Server } from './server.ts';

interface Options {
  params?: Record<string, string | number>;
  data?: unknown;
}

/** Calls the web API with the cookies of a request context, to prepare or check what a test needs. */
export class Api {
  readonly request: APIRequestContext;
  readonly server: Server;

  constructor(request: APIRequestContext, server: Server) {
    this.request = request;
    this.server = server;
  }

  /** `path` is below /api/v1. Throws unless the status is 2xx. */
  call(method: string, path: string, options: Options = {}) {
    return this.send(method, `/api/v1${path}`, options);
  }

  /** The same for the admin API. `path` is below /api/admin/v1. */
  callAdmin(method: string, path: string, options: Options = {}) {
    return this.send(method, `/api/admin/v1${path}`, options);
  }

  /** Creates a user with the usual password and a first space. */
  async createUser(name: string, role?: 'administrator' | 'read_only') {
    await this.callAdmin('POST', '/users', { data: { name, password: PASSWORD, space: true } });
    if (role) await this.callAdmin('PATCH', `/users/${name}`, { data: { role } });
  }

  private async send(method: string, path: string, options: Options) {
    const headers = { 'X-Holdfast-CSRF': '1' };
    const response = await this.request.fetch(this.server.url + path, { method, headers, ...options });
    if (!response.ok()) throw new Error(`${method} ${path}: ${response.status()} ${await response.text()}`);
    return response;
  }

  async setUp(user: string) {
    const token = new URL(this.server.setupLink).hash.slice(1);
    await this.call('POST', '/setup', { data: { token, user, password: PASSWORD } });
  }

  async signIn(user: string) {
    await this.call('POST', '/session', { data: { user, password: PASSWORD } });
  }

  /** Returns the id of the new space. */
  async createSpace(name: string): Promise<string> {
    const response = await this.call('POST', '/spaces', { data: { name } });
    return ((await response.json()) as { id: string }).id;
  }

  /** Creates a file, or a new version of it. */
  async put(space: string, path: string, content: string | Buffer) {
    const params = { space, path, on_conflict: 'replace' };
    await this.call('PUT', '/content', { params, data: Buffer.from(content) });
  }

  /** Returns the path of a new public link. It includes the base path. */
  async createLink(space: string, path: string, kind: 'download' | 'upload' = 'download'): Promise<string> {
    const response = await this.call('POST', '/links', { data: { space, path, kind } });
    return ((await response.json()) as { url_path: string }).url_path;
  }

  async s3Url(): Promise<string> {
    return ((await (await this.call('GET', '/account')).json()) as { s3_url: string }).s3_url;
  }

  async read(space: string, path: string): Promise<string> {
    return (await this.call('GET', '/content', { params: { space, path } })).text();
  }
}
