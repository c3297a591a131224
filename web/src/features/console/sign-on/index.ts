export { SignOnPage } from './SignOnPage';
