export { DetailsPanel, type DetailsTab } from './DetailsPanel';
