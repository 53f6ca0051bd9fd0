//! Precedence and validation of settings, and agreement with docs/reference/configuration.md.

use super::*;
use std::io::Write;

fn with_file(text: &str, flags: ServeFlags) -> Result<Settings, SettingsError> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    Settings::resolve(ServeFlags { config: Some(file.path().to_owned()), ..flags }, "./data")
}

#[test]
fn a_flag_wins_over_the_file_and_the_file_over_the_default() {
    let settings = with_file(
        "data = \"/from/file\"\nlisten = \"127.0.0.1:1\"\n[limits]\ndepth_max = 3\n[http]\nhosts = [\"db.test\"]",
        ServeFlags { listen: Some("[::1]:2".into()), ..ServeFlags::default() },
    )
    .unwrap();
    assert_eq!(settings.data, PathBuf::from("/from/file"));
    assert_eq!(settings.listen, "[::1]:2".parse().unwrap());
    assert_eq!(settings.limits.depth_max, 3);
    assert_eq!(settings.http.hosts, ["db.test"]);
    assert_eq!(settings.http.body_bytes_max, 1024 * 1024);
}

#[test]
fn a_wrong_entry_is_named_with_its_place() {
    let failure = with_file("[http]\nbody_bytes = 1", ServeFlags::default()).unwrap_err();
    assert!(matches!(failure, SettingsError::Invalid(_)));
    assert!(failure.to_string().contains("line 2"), "{failure}");
    assert!(failure.to_string().contains("body_bytes_max"), "{failure}");
}

#[test]
fn a_secret_that_was_written_into_the_file_is_not_quoted() {
    for (text, place) in [
        ("[backup]\nsecret_access_key = \"hidden\"", "line 2: in `backup`: unknown field `secret_access_key`"),
        ("[backup]\n\nsecret_file = \"hidden", "line 3: "),
        (
            "[functions.destinations.pay]\nheader_files = \"hidden\"",
            "pay.header_files`: invalid type: string, expected",
        ),
    ] {
        let failure = with_file(text, ServeFlags::default()).unwrap_err().to_string();
        assert!(failure.contains(place) && !failure.contains("hidden"), "{failure}");
    }
}

#[test]
fn the_mark_of_an_admin_mutation_is_no_setting() {
    let failure = with_file("[limits]\nis_for_admin_mutation = true", ServeFlags::default()).unwrap_err();
    assert!(failure.to_string().contains("unknown field `is_for_admin_mutation`"), "{failure}");
}

#[test]
fn the_documented_file_holds_every_setting_and_its_default() {
    let page = include_str!("../../../../docs/reference/configuration.md");
    let text = page.split("```toml").nth(1).unwrap().split("```").next().unwrap();
    let documented = with_file(text, ServeFlags::default()).unwrap();
    let plain = Settings::resolve(ServeFlags::default(), "./vivarium-data").unwrap();
    // That is no setting: it names the file.
    let documented = Settings { reload: plain.reload.clone(), ..documented };
    assert_eq!(format!("{documented:?}"), format!("{plain:?}"));
}

#[test]
fn the_log_grows_with_the_store_unless_its_length_is_set() {
    let sizes = |text: &str| {
        let wal = with_file(text, ServeFlags::default()).unwrap().node().wal;
        (wal.segment_bytes_min, wal.segment_bytes)
    };
    assert_eq!(sizes(""), (Some(4 << 20), 64 << 20));
    assert_eq!(sizes("storage.segment_bytes = 67108864"), (None, 64 << 20));
    assert_eq!(sizes("storage.segment_bytes = 1048576"), (None, 1 << 20));
    assert_eq!(sizes("storage.log_segments_kept = 3"), (None, 64 << 20));
}

#[test]
fn cluster_addresses_and_tls_files_are_validated() {
    let flags = |listen: &str, advertise: Option<&str>| ServeFlags {
        cluster_listen: Some(listen.into()),
        advertise: advertise.map(str::to_owned),
        ..ServeFlags::default()
    };
    let settings = with_file("[cluster]\nlisten = \"db-1:4100\"", ServeFlags::default()).unwrap();
    assert_eq!(settings.cluster.unwrap(), ClusterOptions::new("db-1:4100"));
    let settings = Settings::resolve(flags("0.0.0.0:4100", Some("db-1:4100")), "./data").unwrap();
    assert_eq!(settings.node().cluster.unwrap().advertise.as_deref(), Some("db-1:4100"));
    assert!(Settings::resolve(flags("127.0.0.1:0", None), "./data").unwrap().cluster.is_some());
    for (listen, advertise) in [("0.0.0.0:4100", None), ("4100", None), (":1", None), ("db-1:4100", Some("db-1"))] {
        let failure = Settings::resolve(flags(listen, advertise), "./data").unwrap_err();
        assert!(matches!(failure, SettingsError::Invalid(_)), "{failure}");
    }
    let half = PeerTlsFiles { key: Some("key.pem".into()), ..PeerTlsFiles::default() };
    let failure = Settings::resolve(ServeFlags { peer_tls: half, ..flags("db-1:4100", None) }, "./data").unwrap_err();
    assert!(failure.to_string().contains("needs three files"), "{failure}");
    let text = "[cluster]\nlisten = \"db-1:4100\"\n[cluster.tls]\ncertificate = \"/none\"\nkey = \"/none\"\nauthority = \"/none\"";
    let failure = with_file(text, ServeFlags::default()).unwrap_err();
    assert!(matches!(failure, SettingsError::Unreadable(_)) && failure.to_string().contains("/none"), "{failure}");
    let alone = ServeFlags { advertise: Some("db-1:4100".into()), ..ServeFlags::default() };
    assert!(Settings::resolve(alone, "./data").unwrap_err().to_string().contains("--cluster-listen"));
    let join = |join: &str, flags| ServeFlags { join: vec!["db-2:4100".into(), join.into()], ..flags };
    let settings = Settings::resolve(join("db-3:4100", flags("db-1:4100", None)), "./data").unwrap();
    assert_eq!(settings.node().cluster.unwrap().others, ["db-2:4100", "db-3:4100"]);
    for wrong in [join("db-3", flags("db-1:4100", None)), join("db-3:4100", ServeFlags::default())] {
        assert!(matches!(Settings::resolve(wrong, "./data").unwrap_err(), SettingsError::Invalid(_)));
    }
}

#[test]
fn the_state_transfer_rate_has_a_minimum() {
    let file = |bytes: u64| format!("[cluster]\nlisten = \"db-1:4100\"\ncheckpoint_bytes_per_second_max = {bytes}");
    let rate = |settings: Settings| settings.node().cluster.unwrap().checkpoint_bytes_per_second_max;
    assert_eq!(rate(with_file(&file(5 << 20), ServeFlags::default()).unwrap()), 5 << 20);
    let flags = ServeFlags { checkpoint_bytes_per_second_max: Some(7 << 20), ..ServeFlags::default() };
    assert_eq!(rate(with_file(&file(5 << 20), flags).unwrap()), 7 << 20);
    let failure = with_file(&file(1000), ServeFlags::default()).unwrap_err();
    assert!(
        matches!(failure, SettingsError::Invalid(_)) && failure.to_string().contains("at least 1048576"),
        "{failure}"
    );
}

#[test]
fn three_five_or_seven_nodes_vote() {
    let file = "[cluster]\nlisten = \"db-1:4100\"\nvoters_max = 5";
    let voters = |voters_max| {
        let settings = with_file(file, ServeFlags { voters_max, ..ServeFlags::default() });
        settings.ok().map(|settings| settings.node().cluster.unwrap().voters_max)
    };
    assert_eq!([None, Some(3), Some(1), Some(4), Some(9)].map(voters), [Some(5), Some(3), None, None, None]);
}

#[test]
fn a_region_is_a_word_that_a_list_can_hold_and_needs_a_cluster() {
    let file = "[cluster]\nlisten = \"db-1:4100\"\nregion = \"eu-west\"";
    let flag = |region: &str| ServeFlags { region: Some(region.into()), ..ServeFlags::default() };
    let region = |flags| with_file(file, flags).map(|settings| settings.node().cluster.unwrap().region);
    assert_eq!(region(ServeFlags::default()).unwrap(), "eu-west");
    assert_eq!(region(flag("us-east")).unwrap(), "us-east");
    for wrong in ["eu west", "eu,us", "none", &"r".repeat(65)] {
        assert!(matches!(region(flag(wrong)).unwrap_err(), SettingsError::Invalid(_)), "{wrong}");
    }
    assert!(with_file("", flag("eu-west")).is_err());
}

#[test]
fn a_zone_is_a_short_word_and_needs_a_cluster() {
    let file = "[cluster]\nlisten = \"db-1:4100\"\nzone = \"rack-1\"";
    let flag = |zone: &str| ServeFlags { zone: Some(zone.into()), ..ServeFlags::default() };
    let zone = |flags| with_file(file, flags).map(|settings| settings.node().cluster.unwrap().zone);
    assert_eq!(zone(ServeFlags::default()).unwrap(), "rack-1");
    assert_eq!(zone(flag(&"z".repeat(64))).unwrap(), "z".repeat(64));
    for wrong in ["z".repeat(65).as_str(), "rack-1 ", "a\nb", "z\u{fc}rich"] {
        assert!(matches!(zone(flag(wrong)).unwrap_err(), SettingsError::Invalid(_)), "{wrong}");
    }
    assert!(with_file("", flag("a")).unwrap_err().to_string().contains("--cluster-listen"));
}

#[test]
fn a_leading_tilde_is_expanded() {
    let home = std::env::home_dir().unwrap();
    let settings = with_file("data = \"~/db\"\nschema = \"~/a~b.graphql\"", ServeFlags::default()).unwrap();
    assert_eq!((settings.data, settings.schema), (home.join("db"), Some(home.join("a~b.graphql"))));
}

#[test]
fn beyond_loopback_is_refused() {
    for listen in ["0.0.0.0:4000", "[::]:4000", "192.0.2.1:4000"] {
        let failure = Settings::resolve(ServeFlags { listen: Some(listen.into()), ..ServeFlags::default() }, "./data")
            .unwrap_err();
        assert!(matches!(failure, SettingsError::Invalid(_)));
        assert!(failure.to_string().contains("access keys"), "{failure}");
    }
    Settings::resolve(ServeFlags { listen: Some("localhost:0".into()), ..ServeFlags::default() }, "./data").unwrap();
}

#[test]
fn behind_a_proxy_idle_connections_outlast_those_of_load_balancers() {
    let idle = |text: &str| with_file(text, ServeFlags::default()).unwrap().http.idle_max().as_secs();
    let proxy = "[http]\nbehind_proxy = true\nhosts = [\"db.test\"]";
    assert_eq!([idle(""), idle(proxy), idle(&format!("{proxy}\nidle_ms_max = 75000"))], [75, 620, 75]);
}

#[test]
fn the_default_budgets_add_up_to_less_than_the_memory() {
    let plain = Settings::resolve(ServeFlags::default(), "./data").unwrap();
    for memory in (1..1_000).map(|step| step * MEMORY_BYTES_MIN).chain([300 << 20, 1 << 44]) {
        for cores in [1, 8, 256] {
            let budgets = plain.clone().fit_memory(memory, cores);
            assert!(budgets.total() <= memory, "{memory} bytes, {cores} cores: {budgets:?}");
        }
    }
    let mut large = plain.clone();
    assert_eq!(large.fit_memory(16 << 30, 8).answers, 4 << 30);
    assert_eq!(std::mem::replace(&mut large.limits.node_memory_bytes_max, usize::MAX), 12 << 30);
    assert_eq!(std::mem::replace(&mut large.limits.subscription_memory_bytes_max, 512 << 20), 2 << 30);
    assert_eq!(std::mem::replace(&mut large.limits.subscription_own_bytes, usize::MAX), 512 << 20);
    assert_eq!(std::mem::replace(&mut large.storage.cache_bytes, plain.storage.cache_bytes), 2 << 30);
    assert_eq!(format!("{:?}", (&large.storage, &large.limits)), format!("{:?}", (&plain.storage, &plain.limits)));
    assert_eq!((large.http.long_queries_max, large.rate_limits.hashes_max), (Some(16), Some(4)));
    assert_eq!(plain.clone().fit_memory(0, 1), plain.clone().fit_memory(MEMORY_BYTES_MIN, 1));
    let windows = [256, 512, 1024, 2048].map(|mib| plain.clone().fit_memory(mib << 20, 2).conflict_window >> 20);
    assert_eq!(windows, [8, 16, 32, 32]);
}

#[test]
fn explicit_budgets_stay_on_any_machine() {
    let text =
        "[storage]\ncache_bytes = 268435456\n[limits]\nmemory_bytes_max = 536870912\n[http]\nlong_queries_max = 3";
    let mut settings = with_file(text, ServeFlags::default()).unwrap();
    let budgets = settings.fit_memory(1 << 30, 2);
    assert_eq!((settings.storage.cache_bytes, settings.limits.memory_bytes_max), (256 << 20, 512 << 20));
    assert_eq!((budgets.cache, budgets.long_queries), (256 << 20, 3 * (512 << 20)));
    assert!(settings.storage.memtable_bytes < 16 << 20 && budgets.total() > 1 << 30, "{budgets:?}");
    assert_eq!(settings.fit_memory(64 << 30, 2).cache, 256 << 20);
}

#[test]
fn numbers_that_make_no_sense_are_refused() {
    for text in [
        "[limits]\npage_default = 2000",
        "[http]\nrequests_max = 0",
        "[http]\nlong_queries_max = 0",
        "[limits]\navailable_memory_bytes = 0",
        "dev = true",
    ] {
        assert!(matches!(with_file(text, ServeFlags::default()).unwrap_err(), SettingsError::Invalid(_)), "{text}");
    }
}

#[test]
fn every_documented_setting_without_an_option_has_a_variable() {
    let page = include_str!("../../../../docs/reference/configuration.md");
    let documented: toml::Table =
        toml::from_str(page.split("```toml").nth(1).unwrap().split("```").next().unwrap()).unwrap();
    let mut checked = 0;
    for (section, settings) in documented.iter().filter_map(|(name, value)| Some((name, value.as_table()?))) {
        for (key, value) in settings.iter().filter(|(_, value)| !value.is_table()) {
            if page.contains(&format!("| `{section}.{key}` |")) {
                continue;
            }
            let name = format!("VIVARIUM_{section}_{key}").to_uppercase();
            let mut file = toml::Table::new();
            environment::overlay(&mut file, [(name.into(), value.to_string().into())].into_iter()).unwrap();
            assert_eq!(&file[section][key], value);
            checked += 1;
        }
    }
    assert!(checked > 40, "{checked}");
}

#[test]
fn a_join_token_needs_a_list_and_a_fixed_port() {
    let token = Token::generate(&Runtime::system());
    let mut file = tempfile::NamedTempFile::new().unwrap();
    writeln!(file, "{token}").unwrap();
    let resolve =
        |rest: &str| with_file(&format!("[cluster]\ntoken_file = {:?}\n{rest}", file.path()), ServeFlags::default());
    let settings = resolve("listen = \"a:1\"\njoin = [\"a:1\", \"b:1\"]").unwrap();
    assert_eq!(settings.join_token.unwrap().to_string(), token.to_string());
    assert_eq!(settings.cluster.unwrap().others, ["a:1", "b:1"]);
    let too_many = format!("listen = \"a:1\"\njoin = {:?}", ["a:1"; 49]);
    for (rest, advice) in
        [("listen = \"a:1\"", "--join"), ("listen = \"a:0\"\njoin = [\"b:1\"]", "Port 0"), (&too_many, "at most 48")]
    {
        let failure = resolve(rest).unwrap_err();
        assert!(matches!(failure, SettingsError::Invalid(_)) && failure.to_string().contains(advice), "{failure}");
    }
    let for_cluster_join = TokenFlags { token: Some(token.to_string()), token_file: None };
    let settings =
        Settings::resolve(ServeFlags { token: for_cluster_join, ..ServeFlags::default() }, "./data").unwrap();
    assert!(settings.join_token.is_none());
    let misplaced = TokenFlags { token: None, token_file: Some(token.to_string().into()) };
    assert!(!misplaced.read().unwrap_err().to_string().contains(&token.to_string()));
}

#[test]
fn the_option_for_the_sql_port_overrides_the_file() {
    let flags = ServeFlags { sql_listen: Some("localhost:5432".into()), ..ServeFlags::default() };
    let resolved = with_file("sql.listen = \"127.0.0.1:1\"", flags);
    assert_eq!(resolved.unwrap().sql.address().unwrap(), Some("127.0.0.1:5432".parse().unwrap()));
}
