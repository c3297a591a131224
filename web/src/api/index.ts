export * from './client';
export * from './queries';
export * from './subjects';
export type * from './types';
export * from './urls';
