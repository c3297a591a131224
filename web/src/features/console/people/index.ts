import './people.css';

export { GroupsPage } from './GroupsPage';
export { LinksPage } from './LinksPage';
export { UsersPage } from './UsersPage';
