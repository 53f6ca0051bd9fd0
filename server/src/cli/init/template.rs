//! The files that `vivarium init` writes, from the folder `template/`.

/// A file of the template, by its path in the folder that it is written to.
pub struct File {
    /// The path.
    pub path: &'static str,
    /// The contents.
    pub text: &'static str,
}

macro_rules! files {
    ($folder:literal: $($path:literal),+) => {
        &[$(File { path: $path, text: include_str!(concat!("../../../template/", $folder, "/", $path)) }),+]
    };
}

/// The pages of a new app. `package.json` is last, so that a folder which has it is complete.
pub const APP: &[File] = files!("app": ".gitignore", ".yarnrc.yml", "pnpm-workspace.yaml",
    "AGENTS.md", "index.html", "src/App.tsx", "src/Header.tsx", "src/Outbox.tsx", "src/SignIn.tsx",
    "src/SignInLink.tsx", "src/TaskRow.tsx", "src/Tasks.tsx", "src/TextForm.tsx", "src/Update.tsx", "src/db.ts",
    "src/double-click.ts", "src/main.tsx", "src/operations.ts", "src/service-worker.ts", "src/style.css",
    "src/useRequest.ts", "src/writes.ts", "test/tasks.test.ts",
    "tsconfig.json", "vite.config.ts", "package.json");

/// The first schema, with its module and the accepted lines of its probe.
pub const DATABASE: &[File] = files!("app/vivarium": "access.txt", "functions.ts", "schema.graphql");

/// The package that gives the app's scripts the command `vivarium`, and the scripts of `npm run deploy`. These depend on
/// the command's exit codes and output, so `init` replaces them with it.
pub const COMMAND: &[File] = files!("cli": "package.json", ".gitignore", "vivarium.sh", "launcher/package.json",
    "launcher/run.js", "launcher/vivarium.js",
    "deploy/backups.js", "deploy/deploy.js", "deploy/files.js", "deploy/host.js", "deploy/main.js", "deploy/open-pages.js",
    "deploy/outside.js", "deploy/programs.js", "deploy/server.sh", "deploy/settings.js");

/// The package of the TypeScript client, without its sources.
pub const CLIENT: &[File] = files!("client": "package.json", "tsconfig.json");

/// The client's sources, which the build script lists.
pub const CLIENT_SOURCES: &[File] = include!(concat!(env!("OUT_DIR"), "/client_sources.rs"));

/// The client's licence.
pub const LICENSE: &str = include_str!("../../../LICENSE");
