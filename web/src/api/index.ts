export * from './client';
export * from './previews';
export * from './queries';
export * from './subjects';
export * from './throttling';
export type * from './types';
export * from './urls';
