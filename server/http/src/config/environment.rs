//! Environment variables for the settings that have no option: `VIVARIUM_LIMITS_DEPTH_MAX` is `limits.depth_max`.
//!
//! The configuration file's structure decides which names exist and of which type their values are.

use super::SettingsError;
use super::file::ConfigFile;
use std::ffi::OsString;
use toml::{Table, Value};

/// The tables of the file that hold such settings.
const SECTIONS: [&str; 8] = ["auth", "backup", "functions", "http", "limits", "rate_limits", "sql", "storage"];
/// The variables of the package's backup timer.
const NOT_SETTINGS: [&str; 3] = ["VIVARIUM_BACKUP_DIR", "VIVARIUM_BACKUP_KEEP", "VIVARIUM_BACKUP_OPTIONS"];

/// Applies the variables to `file`. Returns the names that have a setting's prefix but match no setting: other programs
/// share the environment, so these are not errors.
///
/// # Errors
/// When a value is invalid for its setting.
pub(super) fn overlay(
    file: &mut Table,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<String>, SettingsError> {
    let mut unknown = Vec::new();
    for (name, text) in variables.filter(|(_, text)| !text.is_empty()) {
        let name = name.to_string_lossy();
        let Some((section, key)) = setting(&name) else { continue };
        let invalid = |reason: &str| SettingsError::invalid(format!("{name} ({section}.{key}) is invalid: {reason}."));
        match parse(section, &key, text.to_str().ok_or_else(|| invalid("it is not UTF-8"))?) {
            Ok(value) => {
                let table = file.entry(section).or_insert_with(|| Table::new().into());
                table
                    .as_table_mut()
                    .ok_or_else(|| invalid("its section in the file is not a table"))?
                    .insert(key, value);
            }
            Err(error) if error.message().starts_with(&format!("unknown field `{key}`")) => {
                unknown.push(name.into_owned())
            }
            Err(error) => return Err(invalid(error.message())),
        }
    }
    Ok(unknown)
}

fn setting(name: &str) -> Option<(&'static str, String)> {
    let rest = name.strip_prefix("VIVARIUM_").filter(|_| !NOT_SETTINGS.contains(&name))?.to_ascii_lowercase();
    SECTIONS.iter().find_map(|section| Some((*section, rest.strip_prefix(section)?.strip_prefix('_')?.to_owned())))
}

/// The first interpretation of `text` that the setting accepts: a TOML value, a bare string, a comma-separated list, or
/// 0 or 1 as a boolean. If none does, returns the first error.
fn parse(section: &str, key: &str, text: &str) -> Result<Value, toml::de::Error> {
    let check = |value: Value| {
        let setting = Table::from_iter([(key.to_owned(), value.clone())]);
        Table::from_iter([(section.to_owned(), setting.into())]).try_into::<ConfigFile>().map(|_| value)
    };
    let list = Value::Array(text.split(',').map(|item| item.trim().into()).collect());
    let flag = matches!(text, "0" | "1").then(|| Value::Boolean(text == "1"));
    let others = [Some(text.into()), Some(list), flag];
    check(text.parse().unwrap_or_else(|_| text.into()))
        .or_else(|error| others.into_iter().flatten().find_map(|value| check(value).ok()).ok_or(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(file: &str, variables: &[(&str, &str)]) -> Result<(ConfigFile, Vec<String>), SettingsError> {
        let mut table = toml::from_str(file).unwrap();
        let unknown = overlay(&mut table, variables.iter().map(|(name, text)| (name.into(), text.into())))?;
        Ok((table.try_into().unwrap(), unknown))
    }

    #[test]
    fn a_variable_wins_over_the_file_and_leaves_the_rest_of_its_section() {
        let variables = [
            ("VIVARIUM_HTTP_SLOW_MS", "7"),
            ("VIVARIUM_HTTP_IDLE_MS_MAX", ""),
            ("VIVARIUM_HTTP_HOSTS", "a.test, b.test"),
            ("VIVARIUM_HTTP_BEHIND_PROXY", "1"),
            ("VIVARIUM_AUTH_ADMIN_KEY_FILE", "2024"),
            ("VIVARIUM_AUTH_ISSUER", r#"{ issuer = "me", audience = "app", keys = "keys.json" }"#),
            ("VIVARIUM_HTTP_SLOW", "7"),
            ("VIVARIUM_PORT", "tcp://10.0.0.1:4000"),
        ];
        let (file, unknown) = with("[http]\nslow_ms = 1\nidle_ms_max = 2", &variables).unwrap();
        assert_eq!((file.http.slow_ms, file.http.idle_ms_max, file.http.behind_proxy), (7, Some(2), true));
        assert_eq!(file.http.hosts, ["a.test", "b.test"]);
        assert_eq!(file.auth.admin_key_file, Some("2024".into()));
        assert_eq!(file.auth.services().unwrap()["main"].issuer.as_ref().unwrap().audience, ["app"]);
        assert_eq!(unknown, ["VIVARIUM_HTTP_SLOW"]);
    }

    #[test]
    fn a_wrong_value_is_refused_with_the_name_of_its_variable() {
        let cases = [
            ("VIVARIUM_STORAGE_WORKERS", "two"),
            ("VIVARIUM_STORAGE_WORKERS", "-1"),
            ("VIVARIUM_STORAGE_WORKERS", "1\ncache_bytes = 2"),
            ("VIVARIUM_AUTH_ISSUER", "{ isuer = \"me\" }"),
        ];
        for (name, text) in cases {
            let failure = with("", &[(name, text)]).unwrap_err();
            assert!(matches!(failure, SettingsError::Invalid(_)) && failure.to_string().starts_with(name), "{failure}");
        }
    }
}
