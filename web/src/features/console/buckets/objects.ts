// The requests of the object browser.
import { queryClient, unwrap, type AdminSchemas } from '../../../api';
import { withBase } from '../../../lib/base';
import { admin, refreshConsole } from '../shared';

export type StoredObject = AdminSchemas['ObjectShown'];

export const paramsOf = (bucket: string) => ({ path: { bucket } });
export const idOf = (object: StoredObject) => `${object.version_id ?? ''} ${object.key}`;
export const fileNameOf = (object: StoredObject) => object.key.slice(object.key.lastIndexOf('/') + 1);

export function objectUrl(bucket: string, query: Record<string, string>): string {
  const search = new URLSearchParams(query).toString();
  return withBase(`/api/admin/v1/buckets/${encodeURIComponent(bucket)}/content?${search}`);
}

export const downloadUrl = (bucket: string, { key, version_id }: StoredObject) =>
  objectUrl(bucket, version_id == null ? { key } : { key, version_id });

export const listObjects = (bucket: string, body: AdminSchemas['ObjectQuery']) =>
  unwrap(admin.POST('/v1/buckets/{bucket}/list-objects', { params: paramsOf(bucket), body }));

export function objectsChanged(bucket: string): void {
  void queryClient.invalidateQueries({ queryKey: ['objects', bucket] });
  refreshConsole();
}

/** The objects themselves, and the current objects in the folders among them, a page at a time. */
export async function* expandFolders(
  bucket: string,
  objects: StoredObject[],
): AsyncGenerator<StoredObject[]> {
  yield objects.filter((object) => !object.folder);
  for (const { key } of objects.filter((object) => object.folder)) {
    let after: string | null | undefined;
    do {
      const page: AdminSchemas['ObjectPage'] = await listObjects(bucket, {
        prefix: key,
        versions: false,
        after,
      });
      yield* expandFolders(bucket, page.objects);
      after = page.next;
    } while (after);
  }
}
