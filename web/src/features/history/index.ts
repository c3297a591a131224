export { ActivityPage } from './ActivityPage';
export { RewindDialog } from './RewindDialog';
export { TrashPage } from './TrashPage';
export { VersionsDialog } from './VersionsDialog';
