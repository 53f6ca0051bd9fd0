//! Hints that name alternatives to unsupported features. Shared, because both the parser and the host reject such
//! syntax.

/// For users and roles.
pub const USERS: &str = "Users are API keys: see `vivarium key create`.";
/// For grants, policies and row level security.
pub const RIGHTS: &str = "Rights are @access rules in the SDL, which also apply to SQL.";
/// For partitions.
pub const PLACEMENT: &str = "Leave partitions out: the cluster places the rows.";
/// For PostgreSQL's text search and trigrams.
pub const TEXT_SEARCH: &str = "In the SDL, @search serves column @@ 'words' and FROM search('table', 'words'), and @index(kind: TRIGRAM) serves LIKE.";
/// For views.
pub const VIEWS: &str =
    "Put its query into a WITH clause. For all clients, the SDL has @computed fields and @function.";
/// For stored functions, procedures and triggers.
pub const FUNCTIONS: &str = "The SDL has @function and @trigger, which run JavaScript, and @computed and @updatedAt.";
/// For extensions.
pub const EXTENSIONS: &str =
    "Vectors, points, random UUIDs and text search are built in. Other logic is a @function in the SDL.";
/// For collations.
pub const COLLATIONS: &str =
    "Remove COLLATE: texts sort by their bytes. To ignore case, compare lower(column), or create a unique index on it.";
