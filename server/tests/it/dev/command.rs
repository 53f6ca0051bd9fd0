//! The app's command.

use super::{Project, SCHEMA, await_condition};
use crate::harness::Server;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

/// Starts a process whose parent then ends, and says so.
const START: &str = "(sleep 600 > /dev/null 2>&1 & echo $! > orphan); echo started >&2";

/// Whether the process of [`START`] was still there. It ends here in any case.
fn kill_orphan(project: &Project) -> bool {
    kill_process(pid(project, "orphan"), Signal::KILL).is_ok()
}

fn pid(project: &Project, file: &str) -> Pid {
    Pid::from_raw(std::fs::read_to_string(project.dir.path(file)).unwrap().trim().parse().unwrap()).unwrap()
}

/// Starts a command that waits, and that has an exit code for each signal.
fn start_waiting(project: &Project) -> Server {
    // A shell runs a trap only after its child has ended. So that child must exist when the signal is sent.
    let child = "sh -c 'echo sleeping >&2; exec sleep 600'";
    let script = format!("trap 'exit 21' INT; trap 'exit 22' TERM; {START}; {child}; exit 1");
    let server = project.start(&["--", "sh", "-c", &script]);
    server.await_log("sleeping");
    server
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs a subreaper")]
fn the_command_gets_the_url_and_its_end_ends_everything() {
    let project = Project::new(SCHEMA);
    let script = format!("{START}; echo $VIVARIUM_URL $VITE_VIVARIUM_URL \"$0\" >&2; exit 9");
    let server = project.start(&["--", "sh", "-c", &script, "--reset $HOME"]);
    let (url, endpoint) = (server.url.clone(), server.endpoint.clone());
    let (status, printed) = server.end();
    assert!(!kill_orphan(&project));
    assert_eq!(status.code(), Some(9), "{printed}");
    assert!(printed.contains(&format!("{url} {url} --reset $HOME\n")), "{printed}");
    assert!(endpoint.connect().is_err());
    assert!(project.run(127, &["dev", "--", "./missing"]).contains("Cannot run ./missing"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs a subreaper")]
fn signals_reach_the_command() {
    let project = Project::new(SCHEMA);
    for (signal, code) in [("INT", 21), ("TERM", 22)] {
        let server = start_waiting(&project);
        server.signal(signal);
        assert_eq!(server.end().0.code(), Some(code));
        assert!(!kill_orphan(&project));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs a subreaper")]
fn nothing_outlives_a_killed_supervisor() {
    let project = Project::new(SCHEMA);
    let server = start_waiting(&project);
    server.signal("KILL");
    // This waits until every process has closed standard error.
    assert_eq!(server.end().0.signal(), Some(9));
    await_condition("the orphan has ended", || test_kill_process(pid(&project, "orphan")).is_err());
}

#[test]
fn nothing_outlives_the_shell_of_a_package_script() {
    let project = Project::new(SCHEMA);
    let dev =
        project.command(&["dev", "--listen", "127.0.0.1:0", "--", "sh", "-c", "echo started >&2; exec sleep 600"]);
    let mut shell = Command::new("sh");
    shell.args(["-c", r#""$@"; exit"#, "sh"]).arg(dev.get_program()).args(dev.get_args());
    shell.envs(dev.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("npm_lifecycle_event", "dev").current_dir(project.dir.path("")).stdin(Stdio::null());
    let server = Server::launch(shell, None).unwrap_or_else(|(status, words)| panic!("{status}: {words}"));
    server.await_log("started");
    let endpoint = server.endpoint.clone();
    server.signal("TERM");
    assert_eq!(server.end().0.signal(), Some(15));
    assert!(endpoint.connect().is_err());
}

#[test]
fn a_script_without_an_interpreter_line_runs_in_a_shell() {
    let project = Project::new(SCHEMA);
    let script = project.dir.write("launcher", r#"echo "$1 at $NEXT_PUBLIC_VIVARIUM_URL""#);
    std::fs::set_permissions(&script, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    assert!(project.run(0, &["dev", "--", &script, "$HOME"]).contains("$HOME at http://127.0.0.1:"));
}
