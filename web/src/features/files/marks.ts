import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { api, unwrap, type Schemas } from '../../api';
import type { Place } from './operations';

/** The server counts the comments of at most this many files in one request. */
const COUNTED_MAX = 200;

export interface Marks {
  /** By name. */
  shared: ReadonlySet<string>;
  /** By name. */
  linked: ReadonlySet<string>;
  /** Through the folder or one above it. */
  allShared?: boolean;
  allLinked?: boolean;
  /** By id. */
  favourites: ReadonlySet<string>;
  /** By name. */
  comments: ReadonlyMap<string, number>;
}

function indexMarks(reply: Schemas['FolderMarks']): Marks {
  return {
    shared: new Set(reply.shared),
    linked: new Set(reply.linked),
    allShared: reply.all_shared,
    allLinked: reply.all_linked,
    favourites: new Set(reply.favourites),
    comments: new Map(reply.comments.map(({ name, count }) => [name, count])),
  };
}

export const NO_MARKS = indexMarks({
  shared: [],
  linked: [],
  all_shared: false,
  all_linked: false,
  favourites: [],
  comments: [],
});

/** A folder's marks, with the comments of the files in view. There are none if the request fails. */
export function useMarks({ space, path }: Place) {
  const [visible, setVisibleFiles] = useState<string[]>();
  const names = visible?.slice(0, COUNTED_MAX);
  const { data } = useQuery({
    queryKey: ['marks', space.id, path, names],
    queryFn: ({ signal }) =>
      unwrap(api.POST('/api/v1/files/marks', { body: { space: space.id, path, names }, signal })),
    select: indexMarks,
    enabled: names !== undefined,
    placeholderData: keepPreviousData,
    retry: false,
    gcTime: 0,
  });
  return { marks: data ?? NO_MARKS, setVisibleFiles };
}
