export { UploadDropZone } from './UploadDropZone';
export { UploadMenu } from './UploadMenu';
export { UploadPanel } from './UploadPanel';
