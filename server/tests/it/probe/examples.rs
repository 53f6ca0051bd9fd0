//! The examples have no line that their `access.txt` lacks. Those with TypeScript are probed by their own checks.

use super::replay::replay;
use super::{in_repository, read, report};
use crate::harness::{TestDir, vivarium};

#[test]
fn each_example_accepts_exactly_its_lines() {
    let _share = TestDir::new();
    for line in [
        "--schema blog/schema.graphql --functions blog/app.js",
        "--schema checkout/schema.graphql --functions checkout/app.js",
        "--schema teams/schema.graphql",
        "--schema todos/schema.graphql",
        "chat",
    ] {
        let mut command = vivarium();
        let output = command
            .args(["access", "probe"])
            .args(line.split(' '))
            .current_dir(in_repository("examples"))
            .output()
            .unwrap();
        let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && !printed.contains("GONE"), "{line}: {printed}");
    }
}

#[test]
#[ignore = "make long"]
fn long_all_stories_of_the_teams_and_of_the_holes_replay() {
    let holes =
        std::fs::read_dir(in_repository("server/tests/it/probe/holes")).unwrap().map(|entry| entry.unwrap().path());
    let holes =
        holes.filter(|path| path.extension().unwrap() == "graphql").map(|path| std::fs::read_to_string(path).unwrap());
    for sdl in holes.chain([read("examples/teams/schema.graphql")]) {
        replay(&sdl, &report(&sdl), |_| true);
    }
}
