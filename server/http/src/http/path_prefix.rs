//! The path under which a proxy publishes the server. The proxy may remove it from requests, or leave it.
//!
//! Invariant: no route begins like the prefix, so a path has one reading. Only that of files may, since a file's URL is
//! told by its form. Routing never sees the prefix, and links have it.

use super::route::Route;
use poem::Request;
use poem::http::Uri;
use vivarium_schema::file::FileAddress;

/// The first segments of the paths that are not in the routing table.
const OTHER_ROOTS: [&str; 2] = ["health", "playground"];

/// Checks `http.path_prefix`. Its characters need no escape in a header, in HTML or in a script.
///
/// # Errors
/// What is wrong with it.
pub fn check(prefix: &str) -> Result<(), String> {
    let is_segment = |segment: &str| {
        !segment.trim_matches('.').is_empty()
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    if prefix.is_empty() {
        return Ok(());
    }
    let Some(path) = prefix.strip_prefix('/').filter(|path| path.split('/').all(is_segment)) else {
        return Err(format!(
            "The path prefix \"{prefix}\" is invalid. Write it as /apis/shop, with letters, digits and \"-._~\"."
        ));
    };
    let first = path.split('/').next().unwrap_or(path);
    if OTHER_ROOTS.contains(&first) || Route::is_root(first) && first != "files" {
        return Err(format!("The path prefix \"{prefix}\" begins like the route /{first}. Choose another one."));
    }
    Ok(())
}

/// Removes the prefix from a request that has it.
pub(super) fn remove(prefix: &str, request: &mut Request) {
    if let Some(uri) = without(prefix, request.uri()) {
        *request.uri_mut() = uri;
    }
}

fn without(prefix: &str, uri: &Uri) -> Option<Uri> {
    if prefix.is_empty() || FileAddress::of_url(uri.path()).is_some() {
        return None;
    }
    let rest = uri.path_and_query()?.as_str().strip_prefix(prefix)?;
    let target = match rest.as_bytes().first() {
        Some(b'/') => rest.to_owned(),
        Some(b'?') | None => format!("/{rest}"),
        Some(_) => return None,
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_segments_are_removed() {
        let removed = |uri: &str| without("/a/b", &uri.parse().unwrap()).map(|uri| uri.to_string());
        assert_eq!(removed("/a/b/rest/notes?first=1").unwrap(), "/rest/notes?first=1");
        assert_eq!(removed("https://db.example/a/b?db=shop").unwrap(), "https://db.example/?db=shop");
        assert_eq!(removed("/a/b").unwrap(), "/");
        assert_eq!([removed("/a/bc"), removed("/graphql")], [None, None]);
    }

    #[test]
    fn a_file_is_found_with_and_without_the_prefix_files() {
        let removed = |uri: &str| without("/files", &uri.parse().unwrap()).map(|uri| uri.to_string());
        let file = format!("/files/User/AAAAAQGDxZGotXQEomyWvKJtx_Q/avatar/{:032x}/ada.png", 7);
        assert_eq!(removed("/files/graphql").unwrap(), "/graphql");
        assert_eq!([removed(&file), removed(&format!("/files{file}"))], [None, Some(file)]);
    }

    #[test]
    fn a_prefix_is_a_plain_path_that_no_route_begins_with() {
        assert!(["", "/vivarium", "/apis/db", "/v1.0", "/files"].iter().all(|prefix| check(prefix).is_ok()));
        for prefix in ["vivarium", "//a", "/a/../b", "/a\"", "/db", "/admin/x", "/health", "/graphql"] {
            assert!(check(prefix).is_err(), "{prefix}");
        }
    }
}
