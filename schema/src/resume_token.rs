//! The position of a change stream: a version, and a digest of the cluster, the database and the rights under which
//! the changes up to it were read.

use std::fmt;
use vivarium_storage::Version;

const RIGHTS_DIGITS: usize = 16;

/// Where a change stream resumes. Its text is `VERSION` or `VERSION-RIGHTS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResumeToken {
    /// The stream continues after this commit.
    pub version: Version,
    /// A caller with another digest is refused. `None` accepts every caller.
    pub(crate) rights: Option<u64>,
}

impl ResumeToken {
    /// Parses a token or a plain version.
    pub fn parse(text: &str) -> Option<ResumeToken> {
        let Some((version, rights)) = text.split_once('-') else { return Some(Version(text.parse().ok()?).into()) };
        let rights = u64::from_str_radix(rights, 16).ok().filter(|_| rights.len() == RIGHTS_DIGITS)?;
        Some(ResumeToken { version: Version(version.parse().ok()?), rights: Some(rights) })
    }
}

impl From<Version> for ResumeToken {
    fn from(version: Version) -> ResumeToken {
        ResumeToken { version, rights: None }
    }
}

impl fmt::Display for ResumeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016}", self.version.0)?;
        self.rights.map_or(Ok(()), |rights| write!(f, "-{rights:0RIGHTS_DIGITS$x}"))
    }
}
