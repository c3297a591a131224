import './people.css';

export { GroupsPage } from './GroupsPage';
export { GuestsPage } from './GuestsPage';
export { IamPage } from './IamPage';
export { KeysPage } from './keys';
export { LinksPage } from './LinksPage';
export { SharesPage } from './shares';
export { UsersPage } from './UsersPage';
