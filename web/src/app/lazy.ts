// Everything that the first page does not need.
import { lazy } from 'react';
import { loadCatalogue } from '../lib/i18n';

const importConsole = () => loadCatalogue('console').then(() => import('../features/console'));

export const AccountPage = lazy(async () => ({ default: (await import('../features/account')).AccountPage }));
export const Console = lazy(async () => ({ default: (await importConsole()).Console }));
export const HealthLink = lazy(async () => ({ default: (await importConsole()).HealthLink }));
export const ConnectPage = lazy(async () => ({
  default: (await import('../features/entry/ConnectPage')).ConnectPage,
}));
export const ConfirmAddressPage = lazy(async () => ({
  default: (await import('../features/entry/ConfirmAddressPage')).ConfirmAddressPage,
}));
export const ForgotPasswordPage = lazy(async () => ({
  default: (await import('../features/entry/ForgotPasswordPage')).ForgotPasswordPage,
}));
export const HomePage = lazy(async () => ({ default: (await import('../features/home/HomePage')).HomePage }));
export const NotificationList = lazy(async () => ({
  default: (await import('../features/notifications/NotificationList')).NotificationList,
}));
export const InvitationPage = lazy(async () => ({
  default: (await import('../features/entry/InvitationPage')).InvitationPage,
}));
export const ActivityPage = lazy(async () => ({
  default: (await import('../features/history')).ActivityPage,
}));
export const PhotosPage = lazy(async () => ({
  default: (await import('../features/photos/PhotosPage')).PhotosPage,
}));
export const RewindPage = lazy(async () => ({
  default: (await import('../features/rewind/RewindPage')).RewindPage,
}));
export const TrashPage = lazy(async () => ({ default: (await import('../features/history')).TrashPage }));
export const VersionsDialog = lazy(async () => ({
  default: (await import('../features/history')).VersionsDialog,
}));
export const OfflinePage = lazy(async () => ({ default: (await import('../features/offline')).OfflinePage }));
export const PreviewDialog = lazy(async () => ({
  default: (await import('../features/preview')).PreviewDialog,
}));
export const ShareDialog = lazy(async () => ({ default: (await import('../features/sharing')).ShareDialog }));
export const MembersDialog = lazy(async () => ({
  default: (await import('../features/sharing')).MembersDialog,
}));
export const RestrictDialog = lazy(async () => ({
  default: (await import('../features/sharing')).RestrictDialog,
}));
export const SharedByMePage = lazy(async () => ({
  default: (await import('../features/sharing')).SharedByMePage,
}));
export const StoragePage = lazy(async () => ({
  default: (await import('../features/spaces/StoragePage')).StoragePage,
}));
export const ContentSearchDialog = lazy(async () => ({
  default: (await import('../features/spaces/ContentSearchDialog')).ContentSearchDialog,
}));
export const SearchPage = lazy(async () => ({
  default: (await import('../features/search/SearchPage')).SearchPage,
}));
export const QuickResults = lazy(async () => ({
  default: (await import('../features/search/QuickResults')).QuickResults,
}));
export const EntryMenu = lazy(async () => ({
  default: (await import('../features/files/EntryMenu')).EntryMenu,
}));
export const ViewerMenu = lazy(async () => ({
  default: (await import('../features/files/ViewerMenu')).ViewerMenu,
}));
export const TransferDialog = lazy(async () => ({
  default: (await import('../features/files/TransferDialog')).TransferDialog,
}));
export const AccessChangeDialog = lazy(async () => ({
  default: (await import('../features/files/AccessChangeDialog')).AccessChangeDialog,
}));
export const ConflictDialog = lazy(async () => ({
  default: (await import('../features/files/ConflictDialog')).ConflictDialog,
}));
export const DetailsPanel = lazy(async () => ({
  default: (await import('../features/details')).DetailsPanel,
}));
export const EditorDialog = lazy(async () => ({
  default: (await import('../features/editor')).EditorDialog,
}));
export const SetupPage = lazy(async () => ({
  default: (await import('../features/entry/SetupPage')).SetupPage,
}));
export const ShareTargetPage = lazy(async () => ({
  default: (await import('../features/uploads/ShareTargetPage')).ShareTargetPage,
}));
export const ConsoleSidebar = lazy(async () => ({
  default: (await import('./ConsoleSidebar')).ConsoleSidebar,
}));
export const LockDialog = lazy(async () => ({
  default: (await import('../features/files/LockDialog')).LockDialog,
}));
export const NewSpaceDialog = lazy(async () => ({
  default: (await import('../features/spaces/SpaceDialogs')).NewSpaceDialog,
}));
export const RenameSpaceDialog = lazy(async () => ({
  default: (await import('../features/spaces/SpaceDialogs')).RenameSpaceDialog,
}));
export const RemoveSpaceDialog = lazy(async () => ({
  default: (await import('../features/spaces/SpaceDialogs')).RemoveSpaceDialog,
}));
export const DeclineShareDialog = lazy(async () => ({
  default: (await import('../features/spaces/SpaceDialogs')).DeclineShareDialog,
}));
export const CodeStep = lazy(async () => ({
  default: (await import('../features/entry/SecondStep')).CodeStep,
}));
export const EnrollmentStep = lazy(async () => ({
  default: (await import('../features/entry/SecondStep')).EnrollmentStep,
}));
export const RecoveryCodesStep = lazy(async () => ({
  default: (await import('../features/entry/SecondStep')).RecoveryCodesStep,
}));
