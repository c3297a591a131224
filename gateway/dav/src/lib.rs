//! WebDAV on the file service.
