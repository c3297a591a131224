import './shared.css';

export { admin, refreshConsole, segment, sentence, useAdminChange, useAdminQuery, useCanChange } from './api';
export { ChangeButton, ChangeDialog, ConfirmChange } from './changes';
export { CodeField } from './CodeField';
export { Facts, Loaded, Section } from './layout';
export { PagedTable, SearchField } from './PagedTable';
export { Pager, useCursors } from './Pager';
export { PolicyEditor } from './PolicyEditor';
export { fieldToBytes, SizeField, sizeField, type Size } from './SizeField';
export { Status, type Tone } from './Status';
export { Table, type Column } from './Table';
