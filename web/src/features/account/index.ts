export { AccountPage } from './AccountPage';
export { AuthenticatorSetup } from './AuthenticatorSetup';
export { RecoveryCodes } from './RecoveryCodes';
