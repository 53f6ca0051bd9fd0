//! A restored backup has exactly the files' bytes, the identities and the passkeys that its source had.
//!
//! The simulator compares cells. This law reads the copy as its users do, and draws files of several chunks.

use crate::auth::fixture::*;
use crate::auth::ways::*;
use crate::fixtures::rng::Rng;
use crate::fixtures::server::{json, request};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::file::{Content, FileAddress, Uploads};
use vivarium_schema::{Code, GlobalId, Session};
use vivarium_storage::Space;
use vivarium_storage::key::CHUNK_BYTES;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const STEPS: u64 = 30;
const RESTORES: u64 = 2;
const ADDRESSES: [&str; 2] = ["ann@x.io", "bob@x.io"];
/// Of identities, and of passkeys.
const NAMES: [&str; 4] = ["1", "2", "3", "4"];
const SIZES: [usize; 6] = [1, 40, 300, 5000, CHUNK_BYTES, CHUNK_BYTES + 1];

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::backups::";
        backup_omits_identities: "a_restore_has_exactly_the_files_identities_and_passkeys_of_its_source",
    }
}

#[derive(Default)]
struct Model {
    /// The URL of each paper's file, by the paper's number.
    papers: BTreeMap<usize, Option<String>>,
    /// Replaced and deleted files too.
    uploads: Vec<(String, Content)>,
    /// The address of each identity's user.
    identities: BTreeMap<&'static str, &'static str>,
    /// The address of a user, and the name of its passkey.
    passkeys: BTreeSet<(&'static str, &'static str)>,
}

impl Model {
    /// Uploads, replaces or clears a file, or deletes its record.
    async fn change_paper(&mut self, host: &Host, rng: &mut Rng) {
        let number = rng.below(3);
        let exists = self.papers.contains_key(&number);
        if exists && rng.percent(20) {
            self.papers.remove(&number);
            return mutate(&host.main, &format!("deletePaper(by: {{ number: {number} }})")).await;
        }
        let size = *rng.pick(&SIZES);
        let content = rng.percent(80).then(|| {
            let mut bytes = rng.next().to_be_bytes()[1..].repeat(size.div_ceil(7));
            bytes.truncate(size);
            Content::new(bytes)
        });
        let field = match exists {
            true => format!("updatePaper(by: {{ number: {number} }}, data: {{ scan: $scan }})"),
            false => format!("createPaper(data: {{ number: {number}, scan: $scan }})"),
        };
        let query = format!("mutation($scan: Upload) {{ written: {field} {{ paper {{ scan {{ url }} }} }} }}");
        let scan = content.as_ref().map(|content| serde_json::json!({ "name": "scan", "sha256": content.sha256() }));
        let mut upload = request(&query, serde_json::json!({ "scan": scan }));
        upload.uploads = Uploads::new(Vec::from_iter(content.clone()), None);
        let answer = json(&host.main.execute(upload.into(), &Session::admin()).await);
        assert_eq!(answer.get("errors"), None);
        let url = answer["data"]["written"]["paper"]["scan"]["url"].as_str().map(str::to_owned);
        assert_eq!(url.is_some(), content.is_some());
        self.uploads.extend(url.clone().zip(content));
        self.papers.insert(number, url);
    }

    /// Adds or removes an identity or a passkey, or deletes a user.
    async fn change_user(&mut self, host: &Host, rng: &mut Rng) {
        let (address, name) = (*rng.pick(&ADDRESSES), *rng.pick(&NAMES));
        let (user, session) = host.enter(address).await;
        if rng.percent(10) {
            mutate(&host.main, &format!(r#"deleteUser(by: {{ id: "{user}" }})"#)).await;
            self.identities.retain(|_, holder| *holder != address);
            self.passkeys.retain(|(holder, _)| *holder != address);
        } else if rng.percent(40) {
            if self.passkeys.remove(&(address, name)) {
                host.accounts().unlink(&session, name).await.unwrap();
            } else {
                host.add_passkey(&session, name).await.unwrap();
                self.passkeys.insert((address, name));
            }
        } else if self.identities.get(name) == Some(&address) {
            let own = host.accounts().methods(&session).await.unwrap().identities;
            let id = own.iter().find(|it| it.address.as_deref() == Some(name)).unwrap().id.to_string();
            host.accounts().unlink(&session, &id).await.unwrap();
            self.identities.remove(name);
        } else if *self.identities.entry(name).or_insert(address) == address {
            host.link(&session, &identity(name, Some(name))).await.unwrap();
        }
    }

    async fn check_files(&self, copy: &Host) {
        for (url, content) in &self.uploads {
            let download = copy.main.download(&Session::admin(), FileAddress::of_url(url).unwrap(), None).await;
            if !self.papers.values().flatten().any(|held| held == url) {
                assert_eq!(code(download), Code::NotFound, "{url}");
                continue;
            }
            let download = download.unwrap();
            assert_eq!(download.file.size, content.bytes().len(), "{url}");
            for (number, bytes) in content.bytes().chunks(CHUNK_BYTES).enumerate() {
                assert!(download.chunk(number).await.unwrap() == bytes, "chunk {number} of {url}");
            }
        }
    }

    async fn check_users(&self, copy: &Host) {
        let mut users = BTreeMap::<&str, GlobalId>::new();
        for address in ADDRESSES {
            let (user, _) = copy.enter(address).await;
            users.insert(address, user);
            for name in NAMES {
                let signed_in = copy.by_passkey(user, passkey(name, 0)).await;
                assert_eq!(signed_in.is_ok(), self.passkeys.contains(&(address, name)), "{name} of {address}");
            }
        }
        for name in NAMES {
            let entered = copy.by_provider(&identity(name, None)).await.ok().map(|entered| entered.session.user);
            assert_eq!(entered, self.identities.get(name).map(|address| users[*address]), "identity {name}");
        }
    }
}

#[test]
fn a_restore_has_exactly_the_files_identities_and_passkeys_of_its_source() {
    for seed in law_seeds(2, RESTORES) {
        println!("seed {seed}");
        run(async {
            let scan = if seed.is_multiple_of(2) { "File @encrypted" } else { "File" };
            let papers = format!("type Paper @collection {{ id: ID! number: Int! @unique scan: {scan} }}");
            let host = Host::open(&format!("{ALL_METHODS}\n{papers}")).await;
            let (mut model, mut rng) = (Model::default(), Rng::new(seed));
            for nth in 0..RESTORES {
                for _ in 0..STEPS {
                    match rng.percent(35) {
                        true => model.change_paper(&host, &mut rng).await,
                        false => model.change_user(&host, &mut rng).await,
                    }
                }
                let copy = host.restored((nth > 0).then(|| host.main.id())).await;
                assert!(copy.cells(Space::Document, &[]) == host.cells(Space::Document, &[]), "records or chunks");
                model.check_files(&copy).await;
                model.check_users(&copy).await;
            }
        });
    }
}
