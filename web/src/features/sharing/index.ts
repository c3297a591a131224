export { ShareDialog } from './ShareDialog';
export { SharedByMePage } from './SharedByMePage';
