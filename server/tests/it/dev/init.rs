//! `vivarium init`: which files it writes, and which it leaves alone. server/tests/template/ runs the app.

use super::{Project, SCHEMA};
use crate::harness::{TestDir, files};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The text of each file below a folder, but for the link to the binary.
fn contents(folder: &Path) -> BTreeMap<PathBuf, String> {
    let texts = files(folder).into_iter().filter(|file| !file.ends_with("cli/binary"));
    texts.map(|file| (file.strip_prefix(folder).unwrap().to_owned(), fs::read_to_string(&file).unwrap())).collect()
}

fn empty() -> Project {
    Project { dir: TestDir::new() }
}

#[test]
fn a_new_folder_gets_the_whole_template_and_the_client() {
    let project = empty();
    let printed = project.run(0, &["init", "apps/Ada's App"]);
    assert!(printed.contains("    cd 'apps/Ada'\\''s App'\n    npm install\n    npm run dev\n"), "{printed}");
    let app = contents(&project.dir.path("apps/Ada's App"));
    let server = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (path, text) in contents(&server.join("template/app")) {
        assert_eq!(app.get(&path), Some(&text.replace("vivarium-app", "ada-s-app")), "{}", path.display());
    }
    for path in contents(&server.join("../clients/typescript/src")).keys() {
        let source = &app[&Path::new("vivarium/client/src").join(path)];
        assert!(!source.contains(".js'"), "{} imports a file that the app lacks", path.display());
    }
    let version = concat!("\"version\": \"", env!("CARGO_PKG_VERSION"), "\"");
    assert!(app[Path::new("vivarium/client/package.json")].contains(version));
}

#[test]
fn a_new_repository_keeps_its_files() {
    let project = empty();
    project.dir.write("README.md", "mine");
    project.dir.write(".gitignore", "mine");
    assert!(project.run(0, &["init", "."]).contains(".gitignore exists, and stays as it is."));
    let app = contents(&project.dir.path(""));
    assert_eq!([&app[Path::new("README.md")], &app[Path::new(".gitignore")]], ["mine", "mine"]);
    assert!(app.contains_key(Path::new("src/App.tsx")));
}

#[test]
fn an_existing_app_gets_only_the_folder_vivarium() {
    let project = empty();
    project.dir.write("package.json", "{}");
    assert!(project.run(0, &["init", "."]).contains("npm install ./vivarium/client"));
    let mut app = contents(&project.dir.path(""));
    assert!(project.read("schema.graphql").contains("@strict"));
    app.retain(|path, _| !path.starts_with("vivarium"));
    assert_eq!(app, BTreeMap::from([("package.json".into(), "{}".to_owned())]));
}

#[test]
fn the_printed_commands_are_those_of_the_apps_package_manager() {
    let cases = [
        ("app/package.json", r#"{ "packageManager": "pnpm@10.0.0" }"#, "pnpm"),
        ("app/yarn.lock", "", "yarn"),
        ("app/package-lock.json", "", "npm"),
        ("pnpm-lock.yaml", "", "pnpm"),
    ];
    for (file, text, manager) in cases {
        let project = empty();
        fs::create_dir(project.dir.path("app")).unwrap();
        project.dir.write("app/package.json", "{}");
        project.dir.write(file, text);
        let added = project.run(0, &["init", "app"]);
        assert!(added.contains(&format!(" dev -- {manager} run dev\n")), "{file}: {added}");
        let renewed = project.run(0, &["init", "app"]);
        assert!(renewed.contains(&format!(" {manager} install\n")), "{file}: {renewed}");
    }
}

#[test]
fn a_second_init_renews_the_client_and_nothing_else() {
    let project = empty();
    project.run(0, &["init", "."]);
    project.save("schema.graphql", SCHEMA);
    for name in ["vivarium/functions.ts", "src/Tasks.tsx"] {
        fs::remove_file(project.dir.path(name)).unwrap();
    }
    let before = contents(&project.dir.path(""));
    project.save("client/src/index.ts", "of an earlier release");
    project.save("client/src/removed.ts", "of an earlier release");
    project.save("cli/binary", "another binary");
    assert!(project.run(0, &["init", "."]).contains("now has the client of Vivarium"));
    assert_eq!(contents(&project.dir.path("")), before);
    assert!(project.dir.path("vivarium/cli/binary").is_symlink());
}

#[test]
fn a_folder_of_something_else_is_refused_unchanged() {
    let project = empty();
    project.dir.write("thesis.tex", "mine");
    assert!(project.run(2, &["init", "."]).contains("is not empty, and has no package.json"));
    assert!(project.run(8, &["init", "thesis.tex"]).contains("Cannot read the directory thesis.tex"));
    project.dir.write("package.json", "{}");
    project.save("client/src/index.ts", "mine");
    assert!(project.run(2, &["init", "."]).contains("did not write ./vivarium/client"));
    assert_eq!(Vec::from_iter(contents(&project.dir.path("")).into_values()), ["{}", "mine", "mine"]);
}

#[test]
fn the_apps_command_is_the_binary_that_made_it_or_else_that_of_the_path() {
    let project = empty();
    project.run(0, &["init", "."]);
    let script = project.dir.path("node_modules/.bin/vivarium");
    let tools = project.dir.path("my tools");
    fs::create_dir_all(script.parent().unwrap()).unwrap();
    fs::create_dir(&tools).unwrap();
    std::os::unix::fs::symlink(project.dir.path("vivarium/cli/vivarium.sh"), &script).unwrap();
    // The script needs these two programs, and must find no binary that is installed on this machine.
    for name in ["dirname", "readlink"] {
        std::os::unix::fs::symlink(Path::new("/usr/bin").join(name), tools.join(name)).unwrap();
    }
    let path = std::env::join_paths([script.parent().unwrap(), &tools]).unwrap();
    let root = project.dir.path("");
    let version =
        || -> Output { Command::new(&script).arg("--version").current_dir(&root).env("PATH", &path).output().unwrap() };
    assert!(version().stdout.starts_with(b"vivarium "));
    // As pnpm copies it, without the link.
    let copy = project.dir.path("node_modules/vivarium.sh");
    fs::copy(&script, &copy).unwrap();
    let mut in_subfolder = Command::new("/bin/sh");
    in_subfolder.arg(copy).arg("--version").current_dir(project.dir.path("src")).env("PATH", &path);
    assert!(in_subfolder.output().unwrap().stdout.starts_with(b"vivarium "));
    fs::rename(project.dir.path("vivarium/cli/binary"), tools.join("vivarium")).unwrap();
    assert!(version().stdout.starts_with(b"vivarium "));
    fs::remove_file(tools.join("vivarium")).unwrap();
    let missing = version();
    assert_eq!(missing.status.code(), Some(127));
    assert!(String::from_utf8_lossy(&missing.stderr).contains("Put it on the PATH"));
}
