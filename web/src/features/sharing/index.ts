export { MembersDialog } from './MembersDialog';
export { ShareDialog } from './ShareDialog';
export { SharedByMePage } from './SharedByMePage';
