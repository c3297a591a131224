export { MembersDialog } from './MembersDialog';
export { RestrictDialog } from './RestrictDialog';
export { ShareDialog } from './ShareDialog';
export { SharedByMePage } from './SharedByMePage';
