//! Notifications for people, and the mail that the server sends.
