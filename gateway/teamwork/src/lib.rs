//! Working together on files: comments, favourites, recent files, who has access, and finding people.
