import './shared.css';

export { allowanceText } from './allowance';
export {
  admin,
  adminQuery,
  refreshConsole,
  useAdminChange,
  useAdminQuery,
  useCanChange,
  type AdminQuery,
} from './api';
export { ChangeButton, ChangeDialog, ConfirmChange, DialogButton } from './changes';
export { CodeField } from './CodeField';
export { CountField } from './CountField';
export { BackLink, Facts, Loaded, Section } from './layout';
export { ListTable } from './ListTable';
export { PagedTable, SearchField } from './PagedTable';
export { Pager, useCursors } from './Pager';
export { PolicyEditor } from './PolicyEditor';
export { ServerMessage } from './ServerMessage';
export { ServerTable, useServerList } from './ServerTable';
export { fieldToBytes, SizeField, sizeField, type Size } from './SizeField';
export { Status, type Tone } from './Status';
export { Table, type Column } from './Table';
