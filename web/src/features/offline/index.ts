export { clearOfflineData, registerServiceWorker } from './lifecycle';
export { OfflinePage } from './OfflinePage';
