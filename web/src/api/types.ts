import type { components as adminComponents } from './admin-schema';
import type { components } from './schema';

export type AdminSchemas = adminComponents['schemas'];
export type Schemas = components['schemas'];
export type Entry = Schemas['Entry'];
export type EntryKind = Schemas['EntryKind'];
export type Profile = Schemas['Profile'];
export type Role = Schemas['Role'];
export type Session = Schemas['Session'];
export type Space = Schemas['Space'];
