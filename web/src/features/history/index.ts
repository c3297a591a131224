export { ActivityPage } from './ActivityPage';
export { TrashPage } from './TrashPage';
export { VersionsDialog } from './VersionsDialog';
