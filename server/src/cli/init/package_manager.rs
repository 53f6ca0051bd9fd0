//! The package manager of an existing app, and the commands that `vivarium init` prints for it.

use serde_json::Value;
use std::fs;
use std::path::Path;

/// A program that installs an app's packages.
#[derive(Clone, Copy)]
pub enum PackageManager {
    Npm,
    Pnpm,
    Yarn,
}

impl PackageManager {
    const ALL: [PackageManager; 3] = [PackageManager::Pnpm, PackageManager::Yarn, PackageManager::Npm];

    /// The package manager of the app, or else of the workspace that contains the app. The default is npm.
    pub fn of(root: &Path) -> PackageManager {
        let root = root.canonicalize().unwrap_or_default();
        let found = root.ancestors().find_map(|folder| declared_in(folder).or_else(|| locked_in(folder)));
        found.unwrap_or(PackageManager::Npm)
    }

    /// The commands that add Vivarium's packages to an app, and start it.
    ///
    /// Each links the client, because frameworks do not compile TypeScript that was copied into `node_modules`.
    pub fn first_commands(self) -> [&'static str; 3] {
        match self {
            PackageManager::Npm => [
                "npm install ./vivarium/client gql.tada",
                "npm install --save-dev ./vivarium/cli esbuild",
                "npx vivarium dev -- npm run dev",
            ],
            PackageManager::Pnpm => [
                "pnpm add link:vivarium/client gql.tada",
                "pnpm add --save-dev --allow-build=esbuild link:vivarium/cli esbuild",
                "pnpm exec vivarium dev -- pnpm run dev",
            ],
            // Yarn does not install the command of a linked package. Under Plug'n'Play, gql.tada's types need graphql.
            PackageManager::Yarn => [
                "yarn add @vivarium-db/client@link:vivarium/client gql.tada graphql",
                "yarn add --dev @vivarium-db/cli@file:vivarium/cli/launcher esbuild",
                "yarn vivarium dev -- yarn run dev",
            ],
        }
    }

    /// The command that installs Vivarium's packages after `vivarium init` has replaced them.
    pub fn renewal_command(self) -> &'static str {
        match self {
            PackageManager::Npm => "npm install",
            PackageManager::Pnpm => "pnpm install",
            // Yarn 1 would keep its copies of the earlier packages.
            PackageManager::Yarn => "rm -rf node_modules && yarn install",
        }
    }

    fn name(self) -> &'static str {
        match self {
            PackageManager::Npm => "npm",
            PackageManager::Pnpm => "pnpm",
            PackageManager::Yarn => "yarn",
        }
    }

    fn lock_file(self) -> &'static str {
        match self {
            PackageManager::Npm => "package-lock.json",
            PackageManager::Pnpm => "pnpm-lock.yaml",
            PackageManager::Yarn => "yarn.lock",
        }
    }
}

/// Reads a field such as `"packageManager": "pnpm@10.0.0"`.
fn declared_in(folder: &Path) -> Option<PackageManager> {
    let text = fs::read_to_string(folder.join("package.json")).ok()?;
    let manifest: Value = serde_json::from_str(&text).ok()?;
    let (name, _) = manifest.get("packageManager")?.as_str()?.split_once('@')?;
    PackageManager::ALL.into_iter().find(|manager| manager.name() == name)
}

fn locked_in(folder: &Path) -> Option<PackageManager> {
    PackageManager::ALL.into_iter().find(|manager| folder.join(manager.lock_file()).exists())
}
